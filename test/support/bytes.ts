/** Whether every byte has this value. Comparing the bytes with their neighbours is a hundred times faster than `every`. */
export function isFilled(bytes: Uint8Array, value: number): boolean {
  return bytes.length === 0 || (bytes[0] === value && Buffer.compare(bytes.subarray(1), bytes.subarray(0, -1)) === 0);
}
