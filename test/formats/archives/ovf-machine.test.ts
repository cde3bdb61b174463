import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { MAX_DRIVES, readMachines } from "../../../formats/archives/ovf-machine.ts";

const FILES = ["a", "b", "cd"].map((id) => `<File id="${id}" href="${id}.img"/>`).join("");
const DISKS =
  '<Disk diskId="a" fileRef="a"/><Disk diskId="b" fileRef="b"/><Disk diskId="blank" fileRef="" capacity="${size}"/>';
const OPTIONS =
  '<DeploymentOptionSection><Configuration id="s"/><Configuration id="m" default="true"/></DeploymentOptionSection>';

function item(fields: object, configuration?: string) {
  const children = Object.entries({ ResourceType: 17, ...fields }).map(([name, text]) => `<${name}>${text}</${name}>`);
  return `<Item ${configuration === undefined ? "" : `configuration="${configuration}"`}>${children.join("")}</Item>`;
}
const drive = (id: string, configuration?: string, more = {}) =>
  item({ HostResource: `ovf:/disk/${id}`, ...more }, configuration);
const hardware = (...items: string[]) => `<VirtualHardwareSection>${items.join("")}</VirtualHardwareSection>`;
const vm = (body: string, id = "vm") => `<VirtualSystem id="${id}">${body}</VirtualSystem>`;

function read(body: string, configuration?: string) {
  const xml = `<Envelope><References>${FILES}</References><DiskSection>${DISKS}</DiskSection>${OPTIONS}${body}</Envelope>`;
  return readMachines(Buffer.from(xml), configuration);
}
const ids = (body: string, configuration?: string) =>
  read(body, configuration)
    .disks.map(({ id }) => id)
    .join(" ");

describe("the machines of an OVF descriptor", () => {
  it("have the drives of the default configuration, or of the one that is named", () => {
    const body = vm(hardware(drive("a"), drive("blank", "s m"), drive("blank", "m"), drive("b", "s")));
    assert.deepEqual([ids(body), ids(body, "s")], ["a blank blank", "a blank b"]);
    assert.throws(() => ids(body, "l"), /no configuration "l"; it has "s", "m"/);
  });

  it("let a configuration's item override an item of the same instance", () => {
    const [first, id] = [drive("a", undefined, { InstanceID: 1 }), { InstanceID: 1 }];
    const body = vm(hardware(first, drive("b", "m", id)));
    assert.deepEqual(
      [ids(body), ids(body, "s"), ids(vm(hardware(first, drive("b", undefined, id))))],
      ["b", "a", "a b"],
    );
  });

  it("take a blank disk's size from the configuration's property, or from the drive", () => {
    const property =
      '<ProductSection><Property key="size" value="1"><Value configuration="m" value="2"/></Property></ProductSection>';
    const body = vm(property + hardware(drive("blank"), item({ VirtualQuantity: 3, AllocationUnits: "byte * 2^10" })));
    const sizes = (id) => read(body, id).disks.map(({ capacity }) => capacity);
    assert.deepEqual(
      [sizes("m"), sizes("s")],
      [
        [2, 3072],
        [1, 3072],
      ],
    );
  });

  it("are named, with those of inner collections first, and have only their first hardware section", () => {
    const inner = `<VirtualSystemCollection>${vm(hardware(drive("b")) + hardware(drive("blank")), "db")}</VirtualSystemCollection>`;
    const { disks } = read(
      `<VirtualSystemCollection>${vm(`<Name>Web</Name>${hardware(drive("a"))}`)}${inner}</VirtualSystemCollection>`,
    );
    assert.deepEqual(
      disks.map(({ vm: name, id }) => `${name}/${id}`),
      ["db/b", "Web/a"],
    );
  });

  it("have every Disk if a drive does not say which it has", () => {
    assert.equal(ids(vm("")), "a b blank");
    assert.equal(ids(vm(hardware(drive("b"), item({ HostResource: "pool/1234" }), drive("blank", "s")))), "b a");
  });

  it("have each CD once, apart from the hard disks", () => {
    const cd = (resource: string) => item({ ResourceType: 15, HostResource: resource });
    const { disks, cdroms } = read(
      vm(hardware(cd("ovf:/file/cd"), cd("/disk/b"), cd("ovf:/file/cd"), cd("ovf:/file/x"), drive("a"))),
    );
    assert.deepEqual(
      [disks, cdroms].map((list) => list.map(({ href }) => href)),
      [["a.img"], ["cd.img", "b.img"]],
    );
  });

  it("are refused beyond the limit of drives", () => {
    const many = (count: number) => read(vm(hardware(drive("blank").repeat(count))));
    assert.equal(many(MAX_DRIVES).disks.length, MAX_DRIVES);
    assert.throws(() => many(MAX_DRIVES + 1), { code: "FORMAT_OUT_OF_BOUNDS" });
  });
});
