/**
 * A reason why the controller cannot run that an administrator can fix: another controller, no cluster, an invalid
 * file. It is logged without a stack.
 */
export class Refusal extends Error {}
