/**
 * Shell lines (see input-builder.ts) that turn a `disk.img` of 2 MiB into a VMDK of three extents in `vm/`.
 */

/** `b` is listed before `a`, so that the order in an archive differs from the order on the disk. */
export function splitVmdk(type: "Sparse" | "Flat"): string {
  const [letter, keyword, offset] = type === "Sparse" ? ["s", "SPARSE", ""] : ["f", "FLAT", " 0"];
  const extents = [
    ["b", 0, 1536],
    ["a", 1536, 1536],
    ["c", 3072, 1024],
  ].map(
    ([name, start, sectors]) => `dd if=disk.img of=part skip=${start} count=${sectors}
      qemu-img convert -f raw -O vmdk -o subformat=twoGbMaxExtent${type} part vm/${name}.vmdk; rm vm/${name}.vmdk
      echo 'RW ${sectors} ${keyword} "${name}-${letter}001.vmdk"${offset}' >> vm/disk.vmdk`,
  );
  return String.raw`mkdir vm; echo 'memsize = "512"' > vm/vm.vmx
    printf '# Disk DescriptorFile\nversion=1\nCID=1\nparentCID=ffffffff\ncreateType="twoGbMaxExtent${type}"\n' > vm/disk.vmdk
    ${extents.join("\n")}
    qemu-img compare disk.img vm/disk.vmdk`;
}
