import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { describe, it } from "node:test";
import { DECANT_ENTRY, ROOT } from "../../support/process/run-decant.ts";
import { requireTools } from "../../support/tools.ts";

/**
 * Acts as a shell with job control. It gives the terminal to the job or takes it back at each step, and prints a prompt
 * when it takes it. The job is stopped meanwhile, as after Ctrl-Z. It reads standard input until the last step.
 */
const SHELL = `
import fcntl, os, signal, subprocess, sys, termios
steps = sys.argv[1].split()
terminal, tty = os.openpty()
os.setsid()
fcntl.ioctl(tty, termios.TIOCSCTTY, 0)
signal.signal(signal.SIGTTOU, signal.SIG_IGN)
signal.signal(signal.SIGHUP, signal.SIG_IGN)
signal.alarm(120)
if "other" in steps: terminal, tty = os.openpty()
stderr = os.open("/dev/tty", os.O_WRONLY) if "/dev/tty" in steps else tty
job = subprocess.Popen(sys.argv[2:], stdin=subprocess.PIPE, stdout=tty, stderr=stderr, preexec_fn=os.setpgrp)
shown = b""
def wait_for(text):
    global shown
    start = len(shown)
    while text not in shown[start:]: shown += os.read(terminal, 4096)
for step in steps:
    if step == "fg":
        os.tcsetpgrp(tty, job.pid)
        wait_for(b"\\x1b[0K")
    if step == "bg":
        job.send_signal(signal.SIGSTOP)
        os.waitpid(job.pid, os.WUNTRACED)
        os.tcsetpgrp(tty, os.getpgrp())
        os.write(tty, b"prompt$ ")
        job.send_signal(signal.SIGCONT)
job.communicate(bytes(1 << 20))
os.write(tty, b"exit %d." % job.returncode)
wait_for(b"exit %d." % job.returncode)
sys.stdout.buffer.write(shown)`;

const CONVERT = ["convert", "-", "null:"];

/** What the terminal shows of a job that starts in the background. */
function shownBy(steps: string, args: readonly string[]): string {
  const command = ["-c", SHELL, steps, process.execPath, DECANT_ENTRY, ...args];
  return execFileSync("python3", command, { cwd: ROOT, encoding: "latin1" });
}

describe("a background job", { skip: requireTools("python3") }, () => {
  for (const stderr of ["", "/dev/tty"]) {
    it(`prints only its summary to ${stderr || "its terminal"}`, () => {
      assert.match(shownBy(stderr, CONVERT), /^null: 1 MiB disk from (\P{Cc}+\r\n)+exit 0\.$/u);
    });
  }

  it("draws its bar on another terminal", () => {
    assert.match(shownBy("other", CONVERT), /Info \[/);
  });

  it("draws its bar after fg, and after bg only restores the cursor and line wrapping", () => {
    const [before, after] = shownBy("fg bg", CONVERT).split("prompt$ ");
    assert.match(before, /Info \[/);
    assert.equal(after.split("null: 1 MiB")[0], "\x1b[?25h\x1b[?7h");
  });

  it("shows no status line of bench", () => {
    const shown = shownBy("", ["bench", "--peers", "none", "--runs", "1", "images/qcow2/two-partitions.qcow2"]);
    assert.match(shown, /exit 0\.$/);
    assert.ok(!shown.includes("\x1b[K"), JSON.stringify(shown));
  });
});
