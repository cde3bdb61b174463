/**
 * A session with vCenter or ESXi: login, method calls, property reads and logout.
 *
 * An expired session is renewed once per call. A rejected password is never sent again, since a few failures lock the
 * account.
 */
import { children, childText, type XmlNode } from "../../../formats/archives/xml.ts";
import { quoted } from "../../../formats/archives/shown-names.ts";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { withoutSecrets } from "../../contract/without-secrets.ts";
import { SourceError } from "../../errors.ts";
import type { Authorizer } from "../../http/request/authorization.ts";
import type { BasicAuth } from "../../network/basic-auth.ts";
import { CookieJar } from "../../http/request/cookies.ts";
import { readDocument } from "../../http/document.ts";
import { HttpClient } from "../../http/http-client.ts";
import type { HttpOptions } from "../../http/http-options.ts";
import type { Clock } from "../../http/timing/clock.ts";
import { SourceLocation } from "../../http/request/source-location.ts";
import { plainText } from "../../network/redact.ts";
import {
  child,
  envelope,
  localizedFault,
  parseResponse,
  referenceOf,
  referenceTo,
  type Arguments,
  type Fault,
  type Reference,
} from "./soap.ts";

/** The size limit for a SOAP response. The device list of a VM with 60 disks takes about 200 KiB. */
const MAX_RESPONSE_LENGTH = 4 * MIB;

/** The API version of the first request, whose response states the server's own version. */
const OLDEST_VERSION = "6.0";
const VERSION = /^\d{1,3}(?:\.\d{1,3}){1,3}$/;

const SERVICE_INSTANCE: Reference = { type: "ServiceInstance", id: "ServiceInstance" };

export interface CallOptions {
  readonly signal?: AbortSignal;
  /** The call creates something, so it is not sent again after a lost response. */
  readonly creates?: boolean;
  /** The call's target, such as a lease, exists only in this session, so logging in again cannot help. */
  readonly isOfSession?: boolean;
  /** A transfer is under way, so the call is retried through an outage. */
  readonly policy?: "continuation";
  /** Takes a long list out of the response, and returns the rest for the XML parser. */
  readonly sift?: (response: Uint8Array) => Uint8Array;
}

interface Service {
  readonly version: string;
  readonly isEsxi: boolean;
  readonly sessionManager: Reference;
  readonly searchIndex: Reference;
  readonly propertyCollector: Reference;
}

export class Session {
  /** `https://host/sdk` */
  readonly url: URL;
  /** The HTTP options, with the credentials removed. */
  readonly http: HttpOptions;
  readonly clock: Clock;
  readonly #client: HttpClient;
  readonly #login: BasicAuth;
  #cookies = new CookieJar();
  #service: Service | undefined;
  /** The latest login. If it failed, the rejected promise is kept, so that every later call fails too. */
  #loggingIn: Promise<unknown> | undefined;

  constructor(url: URL, login: BasicAuth, http: HttpOptions, clock: Clock) {
    this.url = url;
    this.http = { ...http, auth: undefined, headers: [], allowsDowngrade: false, firstLength: undefined };
    this.clock = clock;
    this.#login = login;
    this.#client = new HttpClient({ ...this.http, rateLimit: undefined }, clock);
  }

  get service(): Service {
    if (this.#service === undefined) throw new Error("the session is not open");
    return this.#service;
  }

  /** Sends the session's cookie with file requests to the same server. */
  get authorizer(): Authorizer {
    return {
      headers: ({ url }) => Promise.resolve(url.origin === this.url.origin ? Object.entries(this.#cookie()) : []),
      // A 401 may mean an expired session or a missing privilege. To avoid a needless login, make a harmless API call:
      // `call` logs in again only if the session has expired.
      refused: () => this.call("CurrentTime", SERVICE_INSTANCE).then(() => true),
    };
  }

  /** @throws SourceError SOURCE_LOGIN, or the request's error; Interrupted */
  async open(signal: AbortSignal): Promise<void> {
    const content = child(await this.#send("RetrieveServiceContent", SERVICE_INSTANCE, {}, { signal }), "returnval");
    const about = child(content, "about") ?? {};
    const version = childText(about, "apiVersion") ?? "";
    const [sessionManager, searchIndex, propertyCollector] = ["sessionManager", "searchIndex", "propertyCollector"].map(
      (name) => referenceOf(child(content, name)),
    );
    if (!sessionManager || !searchIndex || !propertyCollector || !VERSION.test(version))
      throw this.invalid("RetrieveServiceContent");
    const isEsxi = childText(about, "apiType") === "HostAgent";
    this.#service = { version, isEsxi, sessionManager, searchIndex, propertyCollector };
    await this.#logIn();
  }

  /** @throws SourceError, with the type of a fault as `fault` in its context; Interrupted */
  async call(method: string, target: Reference, values: Arguments = {}, options: CallOptions = {}): Promise<XmlNode> {
    return await this.#renewing(options, () => this.#send(method, target, values, options));
  }

  /**
   * @returns the values by property path; an unset property is absent
   * @throws the same errors as `call`
   */
  async properties(
    target: Reference,
    paths: readonly string[],
    options: CallOptions = {},
  ): Promise<ReadonlyMap<string, XmlNode>> {
    const method = "RetrievePropertiesEx";
    const specSet = { propSet: { type: target.type, pathSet: paths }, objectSet: { obj: referenceTo(target) } };
    return await this.#renewing(options, async () => {
      const result = await this.#send(method, this.service.propertyCollector, { specSet, options: {} }, options);
      const object = child(result, "returnval", "objects");
      if (object === undefined) throw this.invalid(method);
      // An expired session and a missing privilege are reported per property, with status 200.
      const missing = child(object, "missingSet");
      if (missing !== undefined) throw this.failure(method, localizedFault(child(missing, "fault")));
      return new Map(children(object, "propSet").map((one) => [childText(one, "name") ?? "", child(one, "val") ?? {}]));
    });
  }

  /** Logs out, which also ends the session's leases. @throws SourceError, Interrupted */
  async logOut(): Promise<void> {
    const isRejected = await this.#loggingIn?.then(
      () => false,
      (error: unknown) => error instanceof SourceError && error.context.fault !== undefined,
    );
    if (isRejected !== false) return;
    await this.#send("Logout", this.service.sessionManager, {}, {}).catch((error: unknown) => {
      if (faultType(error) !== "NotAuthenticated") throw error;
    });
  }

  /** Ends all requests. */
  close(): void {
    this.#client.close();
  }

  invalid(method: string): SourceError {
    return new SourceError("SOURCE_UNAVAILABLE", `${this.url.host} returned an invalid response to ${method}`, {
      remedy: "Check that it is a vCenter or an ESXi host.",
    });
  }

  failure(method: string, { type, text, privilege }: Fault): SourceError {
    const { host } = this.url;
    const user = quoted(this.#login.user);
    const context = { fault: type };
    if (type === "InvalidLogin") {
      return new SourceError("SOURCE_LOGIN", `${host} rejected the login of ${user}`, {
        remedy:
          "Check the user name and password, and that the account is not locked; vCenter expects a name with its " +
          "domain, e.g. administrator@vsphere.local.",
        context,
      });
    }
    if (type === "NoPermission") {
      const lacking = privilege === undefined ? "a privilege" : `the privilege ${this.#shown(privilege)}`;
      return new SourceError("SOURCE_DENIED", `${user} lacks ${lacking} for ${method} on ${host}`, {
        remedy: "Give the user a role with that privilege.",
        context,
      });
    }
    const reason = this.#shown(text === "" ? type : `${type}: ${text}`).replace(/\.$/, "");
    const remedy = type === "TaskInProgress" ? { remedy: "Try again when the VM's other task has finished." } : {};
    return new SourceError("SOURCE_UNAVAILABLE", `${method} failed on ${host}: ${reason}`, { ...remedy, context });
  }

  /** Logs in. It takes no abort signal: the response sets the session cookie, which is needed to log out. */
  #logIn(): Promise<unknown> {
    const { user: userName, password } = this.#login;
    this.#loggingIn = this.#send("Login", this.service.sessionManager, { userName, password }, { creates: true });
    return this.#loggingIn;
  }

  async #renewing<T>({ isOfSession }: CallOptions, work: () => Promise<T>): Promise<T> {
    const used = this.#loggingIn;
    await used;
    try {
      return await work();
    } catch (error) {
      if (faultType(error) !== "NotAuthenticated" || isOfSession === true) throw error;
      // Concurrent calls share one login.
      if (this.#loggingIn === used) this.#cookies = new CookieJar();
      await (this.#loggingIn === used ? this.#logIn() : this.#loggingIn);
      return await work();
    }
  }

  async #send(method: string, target: Reference, values: Arguments, options: CallOptions): Promise<XmlNode> {
    const { signal, policy, creates = false } = options;
    const cookies = this.#cookies;
    const headers = {
      "Content-Type": "text/xml; charset=utf-8",
      SOAPAction: `"urn:vim25/${this.#service?.version ?? OLDEST_VERSION}"`,
      ...this.#cookie(),
    };
    const body = envelope(method, target, values);
    // Status 500 is accepted, because SOAP faults are sent with it.
    const request = { method: "POST", headers, body, statuses: [200, 500], repeats: !creates } as const;
    const location = SourceLocation.parse(this.url.href);
    const answer = await readDocument(
      this.#client,
      location,
      { ...request, ...(signal && { signal }), ...(policy && { policy }) },
      MAX_RESPONSE_LENGTH,
    );
    cookies.store(this.url, answer.headers.get("set-cookie"));
    const response = parseResponse(options.sift?.(answer.bytes) ?? answer.bytes, method);
    if (response === undefined) throw this.invalid(method);
    if ("fault" in response) throw this.failure(method, response.fault);
    return response.result;
  }

  #cookie(): Record<string, string> {
    const cookie = this.#cookies.headerFor(this.url);
    return cookie === "" ? {} : { Cookie: cookie };
  }

  /** The server's text on one line, without the password and cookie in case it echoes them. */
  #shown(text: string): string {
    const cookies = this.#cookies.headerFor(this.url).split("; ");
    const values = cookies.map((pair) => pair.replaceAll(/^[^=]*=|"/g, ""));
    return plainText(withoutSecrets(text, [this.#login.password, ...values]));
  }
}

/** The type of the SOAP fault behind an error, if there is one. */
export function faultType(error: unknown): string | undefined {
  const fault = error instanceof SourceError ? error.context.fault : undefined;
  return typeof fault === "string" ? fault : undefined;
}
