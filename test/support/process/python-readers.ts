/**
 * Other programs' readings of the snapshot chains that qemu-img cannot read, and of our outputs: libvhdi and libvmdk from Debian, and dissect.hypervisor
 * from PyPI, which is kept in the cache folder.
 */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { ensureFolder } from "../cached-folder.ts";
import { skipped } from "../skip.ts";
import { requireLibraries, TEST_CACHE } from "../tools.ts";

/** Debian's own, which sees Debian's modules. */
const PYTHON = "/usr/bin/python3";
const DISSECT = ["dissect.hypervisor==3.21", "dissect.cstruct==4.7", "dissect.util==3.24", "defusedxml==0.7.1"];
const DISSECT_FOLDER = path.join(TEST_CACHE, DISSECT.join("+").replaceAll("==", "-"));
const INSTALL_TIMEOUT_MS = 3 * 60 * 1000;

/** Each defines `layer(file, parent)`, which returns a stream and its size. */
const READERS = {
  libvhdi: `
import pyvhdi
def layer(file, parent):
    image = pyvhdi.file()
    image.open(file)
    if parent: image.set_parent(parent[0])
    return image, image.get_media_size()`,
  libvmdk: `
import pyvmdk
def layer(file, parent):
    image = pyvmdk.handle()
    image.open(file)
    image.open_extent_data_files_file_objects([open(file, "rb")])
    return image, image.get_media_size()`,
  "dissect-vdi": `
import io
from dissect.hypervisor.disk.vdi import VDI
def layer(file, parent):
    image = VDI(open(file, "rb"))
    # It returns short reads beyond a smaller parent, and maps only the first block of a read.
    if parent: image.parent = io.BytesIO(parent[0].read().ljust(image.size, bytes(1)))
    stream = image.open()
    return io.BytesIO(b"".join(stream.read(image.block_size) for _ in range(image.number_of_blocks))), image.size`,
  "dissect-vdi-ranges": `
from dissect.hypervisor.disk.vdi import VDI
def layer(file, parent):
    image = VDI(open(file, "rb"))
    return image.open(), image.size`,
  "dissect-qcow2": `
from dissect.hypervisor.disk.qcow2 import QCow2
def layer(file, parent):
    image = QCow2(open(file, "rb"))
    return image.open(), image.size`,
  "dissect-vhdx": `
from dissect.hypervisor.disk.vhdx import VHDX
def layer(file, parent):
    image = VHDX(file)
    return image, image.size`,
};

const READ_CHAIN = `
import sys
layers = [None]
for file in sys.argv[1:]: layers.append(layer(file, layers[-1]))
stream, size = layers[-1]
for at in range(0, size, 65536): sys.stdout.buffer.write(stream.read(min(65536, size - at)))`;

/** @param files the base first */
export function readChainWith(reader: keyof typeof READERS, files: readonly string[]): Buffer {
  return execFileSync(PYTHON, ["-B", "-c", READERS[reader] + READ_CHAIN, ...files], {
    env: { PYTHONPATH: DISSECT_FOLDER },
    maxBuffer: Infinity,
  });
}

const READ_RANGES = `
import json, sys
stream, size = layer(sys.argv[1], None)
sys.stdout.buffer.write(size.to_bytes(6, "big"))
for offset, length in json.loads(sys.argv[2]):
    stream.seek(offset)
    # dissect maps only the first block of a read.
    for at in range(offset - offset % 65536, offset + length, 65536):
        sys.stdout.buffer.write(stream.read(min(at + 65536, offset + length) - max(at, offset)))`;

/** @returns the disk's size, and the bytes of the ranges */
export function readRangesWith(reader: keyof typeof READERS, file: string, ranges: readonly (readonly number[])[]) {
  const args = ["-B", "-c", READERS[reader] + READ_RANGES, file, JSON.stringify(ranges)];
  const output = execFileSync(PYTHON, args, { env: { PYTHONPATH: DISSECT_FOLDER }, maxBuffer: Infinity });
  return { size: output.readUIntBE(0, 6), bytes: output.subarray(6) };
}

/** Installs it if need be. False if it is there, else the reason to skip. */
export function requireDissect(): false | string {
  if (fs.existsSync(DISSECT_FOLDER)) return false;
  const reason = requireLibraries("python3-pip");
  if (reason !== false) return reason;
  try {
    ensureFolder(DISSECT_FOLDER, (target) => {
      const args = ["-m", "pip", "install", "--quiet", "--no-deps", "--only-binary=:all:", "--target", target];
      execFileSync(PYTHON, [...args, ...DISSECT], { stdio: "pipe", timeout: INSTALL_TIMEOUT_MS });
    });
    return false;
  } catch (error) {
    return skipped(`needs dissect.hypervisor from PyPI: ${String(error)}`);
  }
}
