/**
 * The self-signed certificate of the metrics endpoint, with the fields of RFC 5280, section 4.1. The controller's X.509
 * library is not used, because loading it would cost every worker half a second of CPU time and 8 MB.
 */
import { generateKeyPairSync, randomInt, sign, X509Certificate } from "node:crypto";
import * as asn1 from "asn1js";

const OID = { commonName: "2.5.4.3", subjectAltName: "2.5.29.17", ecdsaWithSha256: "1.2.840.10045.4.3.2" } as const;

/** Context-specific tags. */
const VERSION = { tagClass: 3, tagNumber: 0 };
const DNS_NAME = { tagClass: 3, tagNumber: 2 };
const EXTENSIONS = { tagClass: 3, tagNumber: 3 };

const X509_V3 = 2;
const NO_EXPIRY = "99991231235959Z";

/** Returns a new key and its certificate, both in PEM. */
export function makeCertificate(hostName: string): { readonly key: string; readonly cert: string } {
  // P-256, because an RSA key takes a hundred times as long to generate.
  const { publicKey, privateKey } = generateKeyPairSync("ec", {
    namedCurve: "P-256",
    publicKeyEncoding: { type: "spki", format: "der" },
    privateKeyEncoding: { type: "pkcs8", format: "pem" },
  });
  const algorithm = sequence(oid(OID.ecdsaWithSha256));
  const commonName = sequence(oid(OID.commonName), new asn1.Utf8String({ value: hostName }));
  const name = sequence(new asn1.Set({ value: [commonName] }));
  const altNames = sequence(new asn1.Primitive({ idBlock: DNS_NAME, valueHex: Buffer.from(hostName) }));
  const extensions = sequence(sequence(oid(OID.subjectAltName), new asn1.OctetString({ valueHex: altNames.toBER() })));
  const fields = sequence(
    new asn1.Constructed({ idBlock: VERSION, value: [new asn1.Integer({ value: X509_V3 })] }),
    new asn1.Integer({ value: randomInt(1, 2 ** 31) }), // serial number
    algorithm,
    name, // issuer
    sequence(new asn1.UTCTime({ valueDate: new Date(0) }), new asn1.GeneralizedTime({ value: NO_EXPIRY })),
    name, // subject
    asn1.fromBER(publicKey).result,
    new asn1.Constructed({ idBlock: EXTENSIONS, value: [extensions] }),
  );
  const signature = new asn1.BitString({ valueHex: sign("sha256", Buffer.from(fields.toBER()), privateKey) });
  const certificate = Buffer.from(sequence(fields, algorithm, signature).toBER());
  return { key: privateKey, cert: new X509Certificate(certificate).toString() };
}

function sequence(...value: asn1.BaseBlock[]): asn1.Sequence {
  return new asn1.Sequence({ value });
}

function oid(value: string): asn1.ObjectIdentifier {
  return new asn1.ObjectIdentifier({ value });
}
