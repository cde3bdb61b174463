/**
 * Tells whether the process is a background job of the terminal that shows its standard error.
 */
import fs from "node:fs";

/** The device number of /dev/tty, which stands for the controlling terminal. */
const DEV_TTY = 5 << 8;

/** A line that is redrawn would then overwrite the shell's prompt. `fg` and `bg` change the answer at any time. */
export function isInBackground(): boolean {
  try {
    // See proc(5). The fields follow the program's name, which may hold spaces and parentheses.
    const stat = fs.readFileSync("/proc/self/stat", "latin1");
    const [, , group, , terminal, foreground] = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    return group !== foreground && [Number(terminal), DEV_TTY].includes(fs.fstatSync(2).rdev);
  } catch {
    return false; // There is no /proc.
  }
}
