/**
 * If every address of a host fails, Node.js throws an AggregateError whose own message is empty.
 */
import { isError } from "../../formats/errors.ts";
import { codeOf, SocketError } from "./redact.ts";

/** Turns such an error into one that gives each address's failure, and returns any other error unchanged. */
export function unwrapAggregate(error: Error): Error {
  if (error.message !== "" || !("errors" in error) || !Array.isArray(error.errors)) return error;
  const messages = error.errors.filter(isError).map(({ message }) => message);
  return new SocketError(messages.join(", "), codeOf(error));
}
