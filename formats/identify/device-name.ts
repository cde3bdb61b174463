/**
 * Whether a name in an image is that of a device, on Unix or Windows. /dev/shm is an ordinary directory.
 */
export function isDeviceName(name: string): boolean {
  return /^(?:\/dev\/(?!shm\/)|\\\\\.\\)/.test(name);
}
