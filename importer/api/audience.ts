/** Who reads the advice in a call's warnings and notes. The key is a symbol, so that it is no option of the library. */
import type { Audience } from "../../formats/remedy.ts";

const AUDIENCE = Symbol("audience");

export function audienceOf(options: object): Audience {
  return (options as { readonly [AUDIENCE]?: Audience })[AUDIENCE] ?? "library";
}

export function forAudience(audience: Audience): object {
  return { [AUDIENCE]: audience };
}
