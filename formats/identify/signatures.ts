/**
 * Signatures of files that are not raw disks and that decant cannot read. Readable formats are in the registries.
 */
import { advise, extractWith7z, USE_FOLLOW, type Remedy } from "../remedy.ts";

export interface FileType {
  /** Follows "the source is". */
  readonly name: string;
  readonly remedy: Remedy;
  /** It is, or may contain, a disk. */
  readonly mayHoldDisk: boolean;
}

export interface Signature extends FileType {
  /** Matched against bytes as Latin-1 text. */
  readonly pattern: RegExp;
}

const container = (name: string, pattern: RegExp, command: string): Signature => ({
  name,
  pattern,
  remedy: `Convert it first: ${command}.${command.includes("DEVICE") ? " That overwrites DEVICE, so use an empty one." : ""}`,
  mayHoldDisk: true,
});
const qemu = (name: string, pattern: RegExp, format: string): Signature =>
  container(name, pattern, `qemu-img convert -f ${format} -O raw FILE NEW`);
const archive = (name: string, pattern: RegExp, command = extractWith7z("FILE")): Signature => ({
  name,
  pattern,
  remedy: `In an empty directory, extract the disk first: ${command}.`,
  mayHoldDisk: false,
});
const other = (
  name: string,
  pattern: RegExp,
  remedy: Remedy = "Use the path or URL of the image itself.",
): Signature => ({
  name,
  pattern,
  remedy,
  mayHoldDisk: false,
});

/* oxlint-disable no-control-regex -- magic numbers */

/** Leading text in UTF-8, which may have a byte order mark or a terminal's colours. */
export const STRAY_TEXT = /^(?:[\t\n\r\x1b\x20-\x7e]|[\xc2-\xf4][\x80-\xbf]{1,3})+/;
const IMAGE_MAGIC =
  /QFI\xfb\0\0\0[\x02\x03]|KDMV[\x01-\x03]\0\0\0|vhdxfile(?:.\0){2}|conectix\0\0\0|<<< [ -~]{1,40} >>>\n\0{1,40}\x7f\x10\xda\xbe/;
/** A header from its start: the name and numbers, the checksum, the type and link, and the magic. */
const TAR_HEADER = /.{148}[ 0-7]{6}[\0 0-7]{2}.{101}ustar/s;
const WRAPPER_MAGIC =
  /\x1f\x8b\x08[\0\x08]|\xfd7zXZ\0|\x28\xb5\x2f\xfd|BZh\d1AY&SY|\x04\x22\x4d\x18|7z\xbc\xaf\x27\x1c|PK\x03\x04/;

const framed = (name: string, pattern: RegExp, remedy: string): Signature => ({
  name,
  pattern,
  remedy,
  mayHoldDisk: true,
});

/** Wrappers count only after text: their magic numbers are short, and a volume such as a squashfs may hold one near its start. */
export const SHIFTED_IMAGE: Signature = framed(
  "an image preceded by extra bytes",
  new RegExp(
    `^.{1,511}?(?:${IMAGE_MAGIC.source})|${STRAY_TEXT.source}?(?:${IMAGE_MAGIC.source}|${TAR_HEADER.source}|${WRAPPER_MAGIC.source})`,
    "s",
  ),
  "Make a copy without the bytes in front of the image, or correct the server or script that added them.",
);

/** At the start of the file. Filesystems, LVM and LUKS are absent on purpose: a raw disk may start with them. */
export const HEAD_SIGNATURES: readonly Signature[] = [
  qemu("a QED image", /^QED\0/, "qed"),
  qemu("a Bochs image", /^Bochs Virtual HD Image/, "bochs"),
  container(
    "a Bochs sparse image",
    /^\xce\x8a\x46\x02[\x01\x02]\0\0\0/,
    "bximage -q -func=convert -imgmode=flat FILE NEW",
  ),
  qemu("a cloop image", /^#!\/bin\/sh\n#[VLZ]\d\.0 Format/, "cloop"),
  container("a VMA (Proxmox backup) archive", /^VMA\0/, "vma extract FILE DIRECTORY"),
  container("a virtnbdbackup stream", /^meta [\da-f]{16} [\da-f]{16}\r\n/, "virtnbdrestore -i DIRECTORY -o OUTPUT"),
  container(
    "a Veeam backup",
    /^[^\0]\0\0\0[\0\x01]\0\0\0(?:\x03\0\0\0md5|\x04\0\0\0sha1|\x06\0\0\0sha256)\0/,
    "export the disk with Veeam's extract utility",
  ),
  container("an Android sparse image", /^\x3a\xff\x26\xed/, "simg2img FILE NEW"),
  container("an EWF (E01) image", /^(?:[EL]VF\t\r\n\xff\0|(?:EVF|LEF)2\r\n\x81\0)/, "ewfexport -u -f raw -t NEW FILE"),
  container("an AFF image", /^AFF10\r\n\0/, "affconvert -r FILE"),
  container("a Partclone image", /^partclone-image/, "partclone.restore --restore_raw_file -s FILE -o NEW"),
  container("a Partimage image", /^PaRtImAgE-VoLuMe/, "partimage restore DEVICE FILE"),
  container("an ntfsclone image", /^\0ntfsclone-image/, "ntfsclone --restore-image -o NEW FILE"),
  container("an FSArchiver archive", /^FsA2/, "fsarchiver restfs FILE id=0,dest=DEVICE"),
  container("an Apple sparse image", /^sprs\0\0\0/, "hdiutil convert -format UDTO -o NEW FILE"),
  container("an Apple ASIF image", /^shdw\0\0\0/, "diskutil image create from --format RAW FILE NEW"),
  container("an encrypted Apple DMG image", /^encrcdsa/, "hdiutil convert -format UDTO -o NEW FILE"),
  container("a User-mode Linux COW image", /^OOOM\0\0\0/, "uml_moo FILE NEW"),
  container("a CHD image", /^MComprHD/, "chdman extractraw -i FILE -o NEW"),
  container("a compressed ISO (CSO) image", /^[CZ]ISO[\0\x18]\0\0\0/, "maxcso --decompress FILE"),
  container("a compressed ISO (ISZ) image", /^IsZ!/, "isz2iso FILE"),
  container("a CD image with 2352-byte sectors", /^\0\xff{10}\0\0\x02\0[\x01\x02]/, "bchunk FILE FILE.cue NEW"),
  container("a Ceph RBD export", /^rbd (?:image|diff) v\d\n/, "rbd import or import-diff, then rbd export"),
  container("a ZFS send stream", /^\0{4}.{4}\xac\xcb\xba\xf5\x02\0\0\0/s, "zfs receive VOLUME < FILE"),
  container("a Btrfs send stream", /^btrfs-stream\0/, "btrfs receive -f FILE DIRECTORY"),
  container("a Windows FFU image", /^.{4}SignedImage /s, "dism /Apply-FFU"),
  container("a Windows WIM image", /^(?:MSWIM\0\0\0|WLPWM\0\0\0)/, "wimlib-imagex apply FILE DEVICE"),

  container("lzop-compressed data", /^\x89LZO\0\r\n\x1a\n/, "lzop -d FILE"),
  container("lzip-compressed data", /^LZIP[\0\x01]/, "lzip -d FILE"),
  container("lrzip-compressed data", /^LRZI\0/, "lrzip -d FILE"),
  container("rzip-compressed data", /^RZIP[\x01\x02]/, "rzip -d FILE"),
  container("grzip-compressed data", /^GRZipII\0/, "grzip -d FILE"),
  container("bzip3-compressed data", /^BZ3v1/, "bzip3 -d FILE"),
  container("compress (.Z) data", /^\x1f\x9d[\x09-\x10\x89-\x90]/, "uncompress FILE"),
  container("Snappy-compressed data", /^\xff\x06\0\0(?:sNaPpY|S2sTwO)/, "s2d -c FILE > NEW"),
  container("LZFSE-compressed data", /^bvx[12n-]/, "lzfse -decode -i FILE -o NEW"),
  container(
    "LZ4 data in Apple's framing",
    /^bv4[1-]/,
    "compression_tool -decode -a lz4 -i FILE -o NEW on macOS. A layer of Tart is only a piece of a disk: run tart clone, and use the VM's disk.img",
  ),
  container("zchunk-compressed data", /^\0ZCK1/, "unzck -c FILE > NEW"),
  container("data in a pre-1.0 zstd format", /^[\x1e\x22-\x27]\xb5\x2f\xfd/, "zstd -d FILE"),
  container("uuencoded data", /^begin(?:-base64)? [0-7]{3,4} [^\0\n]+\n/, "uudecode -o NEW FILE"),
  container(
    "OpenSSL-encrypted data",
    /^Salted__/,
    "openssl enc -d -CIPHER -in FILE -out NEW, with -pbkdf2 if it was encrypted with that",
  ),
  container(
    "age-encrypted data",
    /^age-encryption\.org\/v1\n/,
    "age -d -o NEW FILE, with -i KEY unless it has a passphrase",
  ),
  container(
    "OpenPGP-encrypted data",
    /^(?:\x8c[\x0d\x2e]\x04[\x02-\x0d]\x03|\x85[\x01\x02][\x0c\x8c]\x03|\x84\x5e\x03.{8}\x12)/s,
    "gpg -d -o NEW FILE",
  ),

  archive("a Rockchip firmware update", /^RK(?:FW|AF)/, "unpack it with Rockchip's afptool"),
  archive("an Allwinner firmware update", /^IMAGEWTY/, "write it to a card with PhoenixCard"),
  archive(
    "an Amlogic firmware update",
    /^.{4}[\x01-\x03]\0\0\0\x56\x19\xb5\x27/s,
    "unpack it with Amlogic's aml_image_v2_packer",
  ),
  archive("a RAR archive", /^Rar!\x1a\x07/, "unrar x FILE"),
  archive(
    "a cpio archive",
    /^(?:07070[127][\da-fA-F]{16}|(?:\xc7\x71|\x71\xc7).{18}(?:[^\0]\0|\0[^\0]).{4}[\x20-\x7e]+\0)/s,
    "cpio -id --no-absolute-filenames < FILE",
  ),
  archive("an ar archive or Debian package", /^!<arch>\n/, "ar x FILE"),
  archive("an RPM package", /^\xed\xab\xee\xdb/, "rpm2cpio FILE | cpio -id --no-absolute-filenames"),
  archive("a CAB (cabinet) archive", /^MSCF\0\0\0\0/),
  archive("a xar archive", /^xar!\0/),
  archive("an LHA archive", /^..-l[hz][\dds]-/s),
  archive("an ARJ archive", /^\x60\xea.[\0-\x0a][\x1e-\x2e].{5}\x02/s),
  archive("a ZPAQ archive", /^7kSt\xa0\x31\x83\xd3/, "zpaq x FILE"),

  other("a WARC archive", /^WARC\/[01]\.\d/),
  other("a saved HTTP response", /^HTTP\/[123](?:\.[01])? \d{3}/, "Download it again without the response headers."),
  other("a BitTorrent file", /^d(?:8:announce|13:announce-list|7:comment|10:created by|4:info)/),
  other("a zsync control file", /^zsync: \d/),
  other("an OpenPGP signature", /^(?:\x88.|\x89[\x01\x02].)\x04[\0\x01][\x01\x11\x13\x16][\x02\x08-\x0b]\0/s),
  other("a saved VM state", /^(?:QEVM\0\0\0|LibvirtQemud|\x7fVirtualBox SavedState)/),
  other("a Linux kernel", /^.{510}\x55\xaa..HdrS/s),
  other("an ELF executable", /^\x7fELF[\x01\x02]/),
  other(
    "a Windows or EFI executable",
    /^MZ.{62,1024}PE\0\0/s,
    `If it is a self-extracting archive, extract it: ${extractWith7z("FILE")}.`,
  ),
  other("a script", /^#! ?\/(?:usr\/)?bin\//),
  other("a PDF document", /^%PDF-\d/),
  other("an Office document or MSI package", /^\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1/),
  other("a PNG picture", /^\x89PNG\r\n\x1a\n/),
  other("a JPEG picture", /^\xff\xd8\xff[\xdb\xe0\xe1\xee]/),
  other("a GIF picture", /^GIF8[79]a/),
  other("an SQLite database", /^SQLite format 3\0/),
  other("a macOS metadata file", /^(?:\0\x05\x16\x07\0|\0\0\0\x01Bud1)/),

  framed(
    "a stored multipart form upload",
    /^(?:\r\n)?--[ -~]{1,200}\r?\ncontent-(?:disposition|type|length):/i,
    "Upload the image again as the request's body, e.g. with curl -T instead of curl -F.",
  ),
  framed(
    "an upload stored with its chunked (aws-chunked) framing",
    /^(?:[\da-f]{1,16};chunk-signature=|[\da-f]{3,16}\r\n.*[\0-\x08])/is,
    "Upload the image again; with an AWS client, set AWS_REQUEST_CHECKSUM_CALCULATION=when_required.",
  ),
  SHIFTED_IMAGE,
];

/** In the last 512 bytes. */
export const TAIL_SIGNATURES: readonly Signature[] = [
  qemu("an Apple DMG image", /^koly\0\0\0\x04\0\0\x02\0/, "dmg"),
  container("a Nero image", /NER5\0\0\0.{5}$/s, "nrg2iso FILE NEW"),
];

/** Matched against the last 512 bytes, only if the file's length is not a whole number of sectors. */
export const UNALIGNED_TAIL_SIGNATURES: readonly Signature[] = [
  archive("a split, self-extracting or corrupt zip archive", /PK\x05\x06.\0.\0.{14}/s),
  other("an xz file without its start", /\0[\0\x01\x04\x0a]YZ$/, "Download it again, or join all of its pieces."),
];

const FOLLOW_DESCRIPTOR = advise`With it and its files local and uncompressed, ${USE_FOLLOW}, or use the whole OVA.`;

/** Matched only if the head is all text, after leading white space is removed. */
export const TEXT_SIGNATURES: readonly Signature[] = [
  other(
    "a Git LFS pointer",
    /^version https:\/\/(?:git-lfs|hawser)\.github\.com\//,
    "Fetch the image itself: git lfs pull.",
  ),
  other("an OVF descriptor", /^(?=<).*<(?:\w+:)?Envelope\b.*ovf/s, {
    local: FOLLOW_DESCRIPTOR,
    job: FOLLOW_DESCRIPTOR,
    pod: "Use the disk file that it names, or the whole OVA.",
  }),
  other("an XML error response", /^(?=<).*<Error>/s),
  other("an XML document", /^<(?:\?xml|!|[A-Za-z][\w:.-]*[\s>])/),
  other("a JSON document", /^(?:\{\s*["}]|\[\s*["{])/),
  other("a list of checksums", /^(?:[\da-f]{32,128} [ *]\S|(?:MD5|SHA[\d-]+) ?\()/im),
  other("a PEM or PGP text", /^-----BEGIN /),
  other("a VMware configuration (VMX) file", /^(?:\.encoding|config\.version) ?=/, "Use the VMDK that it names."),
];

export const PLAIN_TEXT: FileType = other("a text file", /^/);
export const WEB_PAGE: FileType = other("a web page", /^/);
export const EMPTY_TAR: FileType = other(
  "a tar archive without files",
  /^/,
  "Create it again, and check the names that tar is given.",
);
export const SAVED_AS_UTF16: FileType = other(
  "binary data that was saved as UTF-16 text",
  /^/,
  "The > of Windows PowerShell does that, and it cannot be undone. Save the image again, e.g. with curl.exe -o FILE.",
);
export const BROTLI_STREAM: FileType = container("Brotli-compressed data", /^/, "brotli -d FILE");
export const ZLIB_STREAM: FileType = container(
  "zlib-compressed data or an Apple DMG image",
  /^/,
  "pigz -dz < FILE > NEW, or qemu-img convert -f dmg -O raw FILE NEW",
);

/** Magic numbers of supported wrappers, to recognise a file whose first bytes are corrupt. `?` is any byte. */
export const WRAPPER_MAGICS: readonly (readonly [name: string, magic: string])[] = [
  ["bzip2", "BZh?1AY&SY"],
  ["lzma", "\x5d\0\0??\xff\xff\xff\xff\xff\xff\xff\xff\0"],
  ["lz4", "\x04\x22\x4d\x18"],
  ["lz4", "\x02\x21\x4c\x18"],
  ["zip", "PK\x03\x04"],
  ["7z", "7z\xbc\xaf\x27\x1c"],
  ["xz", "\xfd7zXZ\0"],
  ["zstd", "\x28\xb5\x2f\xfd"],
  ["gzip", "\x1f\x8b\x08\0"],
  ["gzip", "\x1f\x8b\x08\x08"],
];
