/**
 * Real NFS, Samba, dm-thin and RAID1. This reconfigures the whole system, so it runs only in the guest.
 */
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import fs from "node:fs";

assert.match(fs.readFileSync("/proc/mounts", "utf8"), /^decant \/decant 9p /m, "run test/slow/guest.test.ts instead");

export function sh(script: string): string {
  return execSync(`set -e\n${script}`, { encoding: "utf8", stdio: "pipe" }).trim();
}

export function loopDevice(mib: number): string {
  return sh(`modprobe loop; file=$(mktemp); truncate -s ${mib}M $file; losetup -fP --show $file`);
}

/** Serves /srv/nfs at /mnt/nfs and /srv/smb at /mnt/smb. NFS 4.1 has no fallocate, and here maps all users to nobody. */
export function mountShares(): void {
  const device = loopDevice(400);
  sh(`mkfs.xfs -q ${device}; mount -o uquota ${device} /srv
    mkdir -m 777 /srv/nfs /srv/smb /mnt/nfs /mnt/smb
    modprobe -a nfsd nfsv4 cifs nls_utf8

    mkdir -p /run/rpcbind /var/lib/nfs/v4recovery; touch /var/lib/nfs/etab /var/lib/nfs/rmtab /etc/exports
    mount -t nfsd none /proc/fs/nfsd
    exportfs -o rw,fsid=0,no_subtree_check,all_squash 127.0.0.1:/srv
    (rpcbind; rpc.mountd; rpc.nfsd -G 10 -L 30 4) > /tmp/nfs.log 2>&1
    mount.nfs 127.0.0.1:/nfs /mnt/nfs -o vers=4.1

    mkdir -p /var/lib/samba/private /var/log/samba /var/cache/samba /run/samba
    printf '%s\\n' '[global]' interfaces=127.0.0.1 'load printers=no' '[share]' path=/srv/smb 'read only=no' > /etc/smb.conf
    printf 'test\\ntest\\n' | smbpasswd -c /etc/smb.conf -sa root
    smbd -D -s /etc/smb.conf > /tmp/smb.log 2>&1
    until busybox netstat -ltn | grep -q :445; do sleep 1; done
    mount -i -t cifs //127.0.0.1/share /mnt/smb -o ip=127.0.0.1,username=root,password=test,vers=3.0`);
}

/** A new thin volume, whose pool fails writes once it is full. */
export function thinVolume(name: string, mib: number, poolMib: number, { zeroes = true } = {}): string {
  const data = loopDevice(poolMib);
  const features = zeroes ? "1 error_if_no_space" : "2 error_if_no_space skip_block_zeroing";
  const pool = `0 ${poolMib * 2048} thin-pool ${loopDevice(8)} ${data} 128 0 ${features}`;
  sh(`modprobe dm-thin-pool
    dmsetup create ${name}-pool --table '${pool}'
    dmsetup message ${name}-pool 0 create_thin 0
    dmsetup create ${name} --table '0 ${mib * 2048} thin /dev/mapper/${name}-pool 0'`);
  return `/dev/mapper/${name}`;
}

export function mappedMib(volume: string): number {
  return Number(sh(`dmsetup status ${volume}`).split(" ")[3]) / 2048;
}

/** Fills the free chunks of a volume's pool through another volume, and deletes that. */
export function recycleChunks(volume: string, poolMib: number): void {
  const free = Math.floor(poolMib - mappedMib(volume));
  sh(`dmsetup message ${volume}-pool 0 create_thin 1
    dmsetup create other --table '0 ${free * 2048} thin ${volume}-pool 1'
    dd if=/dev/urandom of=/dev/mapper/other bs=1M count=${free} oflag=direct
    dmsetup remove other
    dmsetup message ${volume}-pool 0 delete 1`);
}

/** The volume behind a linear mapping, which hides its pool as a pod's lack of privileges does. */
export function hidePool(volume: string): string {
  sh(`dmsetup create $(basename ${volume})-top --table "0 $(blockdev --getsz ${volume}) linear ${volume} 0"`);
  return `${volume}-top`;
}

/** A RAID1 whose first sync was skipped. Reads come from the first leg, which is empty; the second holds old data. */
export function unsyncedMirror(name: string, mib: number): { mirror: string; second: string } {
  const [first, second] = [loopDevice(mib), loopDevice(mib)];
  fs.writeFileSync(second, Buffer.alloc(mib * 1024 * 1024, "old"), { flush: true });
  sh(`modprobe -a dm-raid raid1
    dmsetup create ${name} --table '0 ${mib * 2048} raid raid1 4 0 nosync write_mostly 1 2 - ${first} - ${second}'`);
  return { mirror: `/dev/mapper/${name}`, second };
}
