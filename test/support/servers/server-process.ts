/**
 * A server program on the loopback interface, started for one test and stopped after it.
 */
import { spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import net from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { NO_CLOUD_METADATA } from "../isolation.ts";

export interface ServerProcess {
  readonly port: number;
  /** What it has written so far. */
  readonly output: () => string;
}

/**
 * Runs `use` once the server takes connections.
 * @param command its arguments, by the port that it is to listen on
 */
export async function withServerProcess<T>(
  program: string,
  command: (port: number) => readonly string[],
  use: (server: ServerProcess) => Promise<T>,
  env: Readonly<Record<string, string>> = {},
): Promise<T> {
  const port = await freePort();
  const child = spawn(program, command(port), {
    env: { ...process.env, ...NO_CLOUD_METADATA, ...env },
    stdio: ["ignore", "pipe", "pipe"],
  });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding("utf8").on("data", (text: string) => (output += text));
  }
  const ended = new Promise<void>((resolve) => {
    child.on("close", () => resolve());
    child.on("error", () => resolve());
  });
  try {
    await untilOpen(port, () => output);
    return await use({ port, output: () => output });
  } finally {
    child.kill("SIGTERM");
    await ended;
  }
}

async function untilOpen(port: number, output: () => string): Promise<void> {
  for (let attempt = 0; attempt < 800; attempt++) {
    if (await isListening(port)) return;
    await sleep(25);
  }
  throw new Error(`the server does not listen: ${output()}`);
}

/** Whether the port accepts connections. */
export async function isListening(port: number): Promise<boolean> {
  return await new Promise((resolve) => {
    const socket = net.connect(port, "127.0.0.1", () => {
      socket.destroy();
      resolve(true);
    });
    socket.on("error", () => resolve(false));
  });
}

/**
 * A port for a program that binds it later. It is below Linux's ephemeral range and Kubernetes' node ports, so the kernel
 * gives it to no other socket meanwhile, and a lock keeps other test processes from it until this one ends.
 */
export async function freePort(): Promise<number> {
  for (let attempt = 0; attempt < 1000; attempt++) {
    const port = randomInt(20_000, 30_000);
    const lock = await tryListen({ path: `\0decant-test-port-${port}` });
    const probe = lock?.unref() && (await tryListen({ port, host: "127.0.0.1" }));
    if (probe === undefined) continue;
    await once(probe.close(), "close");
    return port;
  }
  throw new Error("no port is free");
}

/** Undefined if the address is in use. */
export async function tryListen(address: net.ListenOptions): Promise<net.Server | undefined> {
  const server = net.createServer();
  try {
    await once(server.listen(address), "listening");
    return server;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EADDRINUSE") return undefined;
    throw error;
  }
}
