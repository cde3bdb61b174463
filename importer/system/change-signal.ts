/**
 * A condition variable for promises: any number of waiters, who check their condition again when they wake.
 */
export class ChangeSignal {
  #waiting: PromiseWithResolvers<void> | undefined;

  next(): Promise<void> {
    return (this.#waiting ??= Promise.withResolvers()).promise;
  }

  notify(): void {
    this.#waiting?.resolve();
    this.#waiting = undefined;
  }
}
