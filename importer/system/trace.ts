/**
 * The messages that --verbose prints. They go through a diagnostics_channel, so no layer needs a logger and programs
 * can listen too.
 */
import { channel } from "node:diagnostics_channel";

const traces = channel("decant");

/** @param message is shown to users, so it must not contain secrets */
export function trace(message: string): void {
  traces.publish(message);
}

export function onTrace(listener: (message: string) => void): void {
  traces.subscribe((message) => listener(String(message)));
}
