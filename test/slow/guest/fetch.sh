#!/bin/bash
# Unpacks Debian's kernel and servers into the directory $1, and installs nothing.
set -euo pipefail
mkdir -p "$1" && cd "$1"
[ ! -e ready ] || exit 0
mkdir -p debs/partial extra/usr/{bin,sbin,lib} tools initrd/{bin,modules}
apt-get -qq -o DPkg::Lock::Timeout=600 -o Dir::Cache::archives="$PWD/debs" install -y --reinstall --download-only \
  --no-install-recommends nfs-kernel-server samba dmsetup mdadm lvm2 gdisk xfsprogs kmod netbase libtirpc-common
(cd debs && apt-get -qq download busybox-static "$(apt-cache depends linux-image-amd64 | awk '/Depends: linux-image/ {print $2}')")
for folder in bin sbin lib; do ln -sfn usr/$folder extra/$folder; done
for deb in debs/*.deb; do
  dpkg-deb --fsys-tarfile "$deb" | tar -xC extra --keep-directory-symlink --exclude='*/drivers/'{gpu,net,media} --exclude='*/sound'
done
version=$(ls extra/lib/modules)
for tool in depmod modprobe; do ln -sf ../extra/bin/kmod tools/$tool; done
tools/depmod -b extra "$version"
tools/modprobe -d extra -S "$version" -a --show-depends virtio_pci 9pnet_virtio 9p overlay |
  awk '/^insmod/ && !seen[$2]++ {print 100 + NR, $2}' |
  while read -r order module; do xz -dcf "$module" >"initrd/modules/$order.ko"; done
cp extra/bin/busybox initrd/bin/
rm -r debs
touch ready
