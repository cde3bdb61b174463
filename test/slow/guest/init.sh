#!/bin/busybox sh
# The guest's first process: builds a root in memory, runs $SCRIPT, and powers off.
/bin/busybox --install -s /bin
for module in /modules/*; do insmod "$module"; done
mkdir /new && mount -t tmpfs -o mode=755 none /new && cd /new
mkdir -p usr etc proc sys dev tmp run var mnt srv host extra decant
for tag in host extra decant; do mount -t 9p -o trans=virtio,ro,cache=loose,msize=512000 $tag $tag; done
mount -t overlay -o lowerdir=extra/usr:host none usr
mount -t proc none proc
mount -t sysfs none sys
mount -t devtmpfs none dev
ln -s usr/bin usr/sbin usr/lib usr/lib64 .
ln -s ../run var/run
ln -s /proc/mounts etc/mtab
for file in netconfig services protocols rpc; do cp extra/etc/$file etc/; done
printf '%s::/:/bin/sh\n' root:x:0:0 _rpc:x:108:65534 nobody:x:65534:65534 >etc/passwd
printf '%s\n' root:x:0: nogroup:x:65534: >etc/group
echo 127.0.0.1 localhost guest >etc/hosts
hostname guest
ip link set lo up
export PATH=/usr/local/bin:/usr/sbin:/usr/bin DM_DISABLE_UDEV=1 NODE_COMPILE_CACHE=/tmp/cache NO_COLOR=1
exec /bin/switch_root /new /bin/sh -c 'cd /decant; node "$SCRIPT"; echo "exit status $?"; busybox poweroff -f'
