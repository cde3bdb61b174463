/**
 * Lint rules, among them the layering. test/lint-rules.test.ts breaks each kind of rule once.
 */
import { defineConfig, type OxlintOverride } from "oxlint";
import { FORMAT_NAMES } from "./formats/disk-format.ts";

interface Ban {
  readonly regex?: string;
  readonly group?: string[];
  readonly message: string;
}

/** Lowest first. A layer imports only from earlier rows; layers in one row are independent of each other. */
const IMPORTER_LAYERS = [
  ["options.ts"],
  ["errors.ts", "phases.ts", "waits.ts", "warnings.ts"],
  ["system"],
  ["io", "network"],
  ["contract", "unwrap", "http", "targets"],
  ["download"],
  ["sources", "extract"],
  ["engine"],
  ["resume"],
  ["processor"],
  ["api"],
  ["worker"],
  ["index.ts"],
];
const CONTROLLER_LAYERS = [
  ["api"],
  ["kube", "plan"],
  ["pki"],
  ["reconcile"],
  ["server"],
  ["crds"],
  ["doctor", "lead.ts"],
  ["run.ts"],
];

const NATIVE: Ban = {
  group: ["koffi", "@ronomon/*"],
  message: "Native calls belong in importer/system and formats/codecs/system.",
};
const TERMINAL: Ban = { group: ["commander", "cli-progress"], message: "The command line belongs in cmd/." };
const KUBERNETES: Ban = {
  group: ["@kubernetes/*"],
  message: "Only controller/kube/credentials.ts loads the Kubernetes client.",
};
const ENDPOINT_INTERNALS = folders(
  "download|targets/device",
  "The state machine knows no download and no device: ask the source or the target.",
);

const ASK_THE_READING = "Use readMachine of importer/system/machine/machine.ts.";
const MACHINE_CALLS = ["availableParallelism", "cpus", "totalmem", "freemem", "availableMemory", "constrainedMemory"];
const MACHINE_PROPERTIES = [
  ...MACHINE_CALLS.map((property) => ({ property, message: ASK_THE_READING })),
  { property: "statfsSync", message: "Use filesystemAt of importer/system/filesystem.ts." },
];
const MACHINE_INTERNALS: Ban = { group: ["**/machine/*", "!**/machine/machine.ts"], message: ASK_THE_READING };

const USE_THE_NETWORK_LAYER = "Get connections from importer/network, which has the rules for proxies and CAs.";
/** What connects, or chooses CAs, without those rules. */
const OWN_CONNECTIONS = {
  http: ["Agent", "globalAgent", "request", "get"],
  https: ["Agent", "globalAgent", "request", "get"],
  http2: ["connect"],
  tls: ["connect", "getCACertificates", "rootCertificates"],
};
const CONNECTION_PROPERTIES = Object.entries(OWN_CONNECTIONS).flatMap(([object, properties]) =>
  properties.map((property) => ({ object, property, message: USE_THE_NETWORK_LAYER })),
);
const CONNECTION_PACKAGES: Ban = {
  group: ["*proxy-agent", "proxy-from-env", "undici", "node-fetch"],
  message: USE_THE_NETWORK_LAYER,
};
/** These call workers, which have the cluster's own certificates and are never reached through a proxy. */
const CALLS_TO_WORKERS = [
  "controller/reconcile/{ask-worker,progress}.ts",
  "controller/server/upload-proxy/forward.ts",
  "importer/worker/clone/sender-connection.ts",
];

const FORMATS: Ban[] = [
  TERMINAL,
  KUBERNETES,
  folders("cmd|controller|importer|images|test|bench", "formats/ imports no other layer."),
  { group: ["node:*", "!node:zlib", "!node:buffer", "!node:module"], message: "Parsers do no I/O: they yield a Need." },
];
const IMPORTER: Ban[] = [
  TERMINAL,
  KUBERNETES,
  folders("cmd|controller|images|test|bench", "importer/ imports only formats/."),
  {
    group: FORMAT_NAMES.filter((name) => name !== "raw").flatMap((name) => [
      `**/formats/${name}.ts`,
      `**/formats/${name}/**`,
    ]),
    message: "Get disk formats from formats/registry.ts.",
  },
];
const CONTROLLER_IMPORTS = "controller/ imports only importer/contract and importer/network.";
const CONTROLLER: Ban[] = [
  NATIVE,
  TERMINAL,
  KUBERNETES,
  folders("cmd|formats|images|test|bench", CONTROLLER_IMPORTS),
  { group: ["**/importer/**", "!**/importer/contract/*", "!**/importer/network/*"], message: CONTROLLER_IMPORTS },
];
const CMD: Ban[] = [NATIVE, KUBERNETES, folders("images|test", "Commands do not import tests.")];

function folders(names: string, message: string): Ban {
  return { regex: `^(\\.\\./)+(${names})/`, message };
}

/** A later override replaces an earlier one's list, so each must be complete. */
function restrict(files: string, patterns: Ban[]): OxlintOverride {
  const paths = [
    ...["node:os", "node:process"].map((name) => ({ name, importNames: MACHINE_CALLS, message: ASK_THE_READING })),
    ...Object.entries(OWN_CONNECTIONS).map(([name, importNames]) => ({
      name: `node:${name}`,
      importNames,
      allowTypeImports: true,
      message: USE_THE_NETWORK_LAYER,
    })),
  ];
  const common = [MACHINE_INTERNALS, ...(files === "importer/network/**" ? [] : [CONNECTION_PACKAGES])];
  return {
    files: [files],
    rules: { "eslint/no-restricted-imports": ["error", { paths, patterns: [...patterns, ...common] }] },
  };
}

function layers(top: string, rows: string[][], bans: (layer: string) => Ban[]): OxlintOverride[] {
  return rows.flatMap((row, level) =>
    row.map((layer) => {
      const isFile = layer.endsWith(".ts");
      const forbidden = rows
        .slice(level)
        .flat()
        .filter((other) => other !== layer);
      const regex = `^${isFile ? "\\./" : `(\\.\\./)+(${top}/)?`}(${forbidden.join("|")})(/|$)`;
      const message = `${top}/${layer} imports only lower layers: see ARCHITECTURE.md.`;
      return restrict(`${top}/${layer}${isFile ? "" : "/**"}`, [...bans(layer), { regex, message }]);
    }),
  );
}

export default defineConfig({
  plugins: ["typescript", "unicorn", "oxc", "import", "promise", "node"],
  categories: { correctness: "error", suspicious: "error" },
  options: { typeAware: true, denyWarnings: true, reportUnusedDisableDirectives: "error" },
  env: { node: true, es2026: true },
  ignorePatterns: ["dist", "node_modules", "test/golden"],
  rules: {
    "typescript/no-floating-promises": [
      "error",
      {
        // node:test waits for them itself.
        allowForKnownSafeCalls: [
          { from: "package", package: "node:test", name: ["describe", "it", "test", "suite", "before", "after"] },
        ],
      },
    ],
    "typescript/no-misused-promises": "error",
    "typescript/switch-exhaustiveness-check": "error",
    // What was caught in one place (unknown) may be kept and thrown to whoever waits in another.
    "typescript/only-throw-error": ["error", { allowThrowingUnknown: true, allowRethrowing: true }],
    "typescript/return-await": ["error", "always"],
    "typescript/consistent-type-imports": ["error", { disallowTypeAnnotations: false }],
    "eslint/preserve-caught-error": "error",
    "eslint/max-lines": ["error", { max: 500, skipBlankLines: true, skipComments: true }],
    "eslint/max-depth": ["error", 4],
    "unicorn/prefer-node-protocol": "error",
    "unicorn/filename-case": ["error", { case: "kebabCase" }],
    "import/no-duplicates": ["error", { preferInline: true }],
    // An import of inline types alone would still load its module.
    "typescript/no-import-type-side-effects": "error",
    "import/no-cycle": ["error", { ignoreTypes: false }],
    "import/no-default-export": "error",

    // JSON.parse, messages of worker threads and native calls answer any; bytes of images are checked by hand.
    "typescript/no-unsafe-type-assertion": "off",
    // A list that was just made is sorted in place; a copy of 65,536 extents would cost something.
    "unicorn/no-array-sort": "off",
    "unicorn/no-array-reverse": "off",
    // "\0" + "7" says NUL and seven; "\07" would be read as octal.
    "eslint/no-useless-concat": "off",
    // Fields of other packages have the names that they have.
    "eslint/no-underscore-dangle": "off",
    // The compiler checks this (noImplicitReturns), and permits `return reply()` in a function without a result.
    "typescript/consistent-return": "off",
    // `() => void expression` is a callback without a result.
    "typescript/no-meaningless-void-operator": "off",
    // `return value satisfies never` ends an exhaustive switch.
    "typescript/no-unsafe-never": "off",
    // Node.js declares the socket of an HTTPS request as a plain one, and tests pass fakes.
    "typescript/no-unsafe-class-instance-assignment": "off",
    // A helper stands beside its only user.
    "unicorn/consistent-function-scoping": "off",
    // A field that shadows nothing but a function's own name elsewhere in the file is not confusing.
    "eslint/no-shadow": "off",
    // An entry point is imported for its side effects.
    "import/no-unassigned-import": "off",
  },
  overrides: [
    restrict("formats/**", [...FORMATS, NATIVE]),
    restrict("formats/codecs/system/**", FORMATS),
    restrict("importer/**", [...IMPORTER, NATIVE]),
    ...layers("importer", IMPORTER_LAYERS, (layer) => [
      ...IMPORTER,
      ...(layer === "system" ? [] : [NATIVE]),
      ...(layer === "processor" ? [ENDPOINT_INTERNALS] : []),
    ]),
    {
      files: ["{cmd,controller,formats,importer}/**"],
      rules: {
        "eslint/no-restricted-properties": ["error", ...MACHINE_PROPERTIES, ...CONNECTION_PROPERTIES],
        "eslint/no-restricted-globals": ["error", { name: "fetch", message: USE_THE_NETWORK_LAYER }],
      },
    },
    {
      files: ["importer/network/**", ...CALLS_TO_WORKERS],
      rules: { "eslint/no-restricted-properties": ["error", ...MACHINE_PROPERTIES] },
    },
    // It runs in the browser.
    { files: ["controller/server/upload-proxy/page-script.ts"], rules: { "eslint/no-restricted-globals": "off" } },
    { files: ["importer/system/machine/**"], rules: { "eslint/no-restricted-properties": "off" } },
    {
      files: ["importer/processor/**"],
      rules: {
        "eslint/no-restricted-properties": [
          "error",
          ...MACHINE_PROPERTIES,
          ...CONNECTION_PROPERTIES,
          { property: "download", message: ENDPOINT_INTERNALS.message },
          {
            object: "target",
            property: "kind",
            message: "Ask the target for the fact that matters, such as keepsData.",
          },
        ],
      },
    },
    restrict("controller/**", CONTROLLER),
    ...layers("controller", CONTROLLER_LAYERS, () => CONTROLLER),
    restrict("cmd/**", CMD),
    restrict("cmd/{convert,inspect,map,compare}.ts", [
      ...CMD,
      { group: ["**/importer/*/**", "!**/importer/contract/*"], message: "Use the public API, importer/index.ts." },
    ]),
    {
      files: ["formats/**"],
      rules: { "eslint/no-restricted-globals": ["error", "process", "fetch", "setTimeout", "setInterval"] },
    },
    {
      files: ["formats/codecs/system/**"],
      rules: { "eslint/no-restricted-globals": ["error", "fetch", "setTimeout", "setInterval"] },
    },
    {
      files: ["importer/**", "controller/**"],
      rules: { "node/no-process-env": "error", "eslint/no-console": "error", "unicorn/no-process-exit": "error" },
    },
    {
      files: ["test/**"],
      rules: {
        "eslint/no-restricted-properties": [
          "error",
          { object: "fc", property: "assert", message: "Use assertProperty, which sets the seed." },
        ],
      },
    },
    { files: ["oxlint.config.ts"], rules: { "import/no-default-export": "off" } },
  ],
});
