#!/bin/bash
# Runs a Node.js script of this checkout in an emulated guest without a network card: boot.sh CACHE SCRIPT [QEMU OPTION...]
# What fetch.sh has unpacked into CACHE is laid over this machine's /usr, read-only.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
cd "$1"
install -m 755 "$here/init.sh" initrd/init
(cd initrd && find . | bin/busybox cpio -o -H newc) >initrd.cpio
share=local,security_model=none,readonly=on,multidevs=remap
exec qemu-system-x86_64 -accel tcg,tb-size=256 -cpu Nehalem -m 1500 -nic none -display none -serial stdio -no-reboot "${@:3}" \
  -kernel extra/boot/vmlinuz-* -initrd initrd.cpio -append "console=ttyS0 loglevel=1 panic=-1 mitigations=off norandmaps SCRIPT=$2" \
  -virtfs $share,mount_tag=host,path=/usr -virtfs $share,mount_tag=extra,path=extra -virtfs "$share,mount_tag=decant,path=$here/../../.."
