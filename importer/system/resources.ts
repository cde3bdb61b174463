/**
 * An AsyncDisposableStack for cancellable work. Cancelled work may still acquire a resource after the cleanup has
 * started; that resource is then closed at once.
 */
import { Interrupted } from "../errors.ts";

export class Resources implements AsyncDisposable {
  readonly #stack = new AsyncDisposableStack();

  /**
   * Registers `resource` to be closed, in reverse order of registration.
   * @throws Interrupted, after closing it, if the cleanup has already started
   */
  use<T extends { close(): void | Promise<void> } | undefined>(resource: T): T {
    if (!this.#stack.disposed) return this.#stack.adopt(resource, () => resource?.close());
    Promise.resolve(resource?.close()).catch(() => undefined);
    throw new Interrupted();
  }

  async close(): Promise<void> {
    await this.#stack.disposeAsync();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}
