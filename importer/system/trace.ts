/**
 * What --verbose prints. It is a diagnostics channel, so no layer needs a logger and programs can listen too.
 */
import { channel } from "node:diagnostics_channel";

const traces = channel("decant");

/** @param message safe to show, like that of an error */
export function trace(message: string): void {
  traces.publish(message);
}

export function onTrace(listener: (message: string) => void): void {
  traces.subscribe((message) => listener(String(message)));
}
