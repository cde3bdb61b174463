/**
 * Responses that replace those of the vSphere simulator.
 */
import { buffer } from "node:stream/consumers";
import type { Exchange, Vsphere } from "./vsphere.ts";

export type Handler = (exchange: Exchange) => Promise<unknown>;

/** Handles the first `times` requests of this name. `flat` is a request for the flat file. */
export function on(vsphere: Vsphere, name: string, times: number, handler: Handler): void {
  let count = 0;
  vsphere.intercept = (exchange) => {
    const isNamed = name === "flat" ? exchange.request.url?.includes("-flat.vmdk") === true : exchange.name === name;
    return isNamed && count++ < times ? handler(exchange) : undefined;
  };
}

export function isLeasePoll({ name, body }: Exchange): boolean {
  return name === "RetrievePropertiesEx" && body.includes("HttpNfcLease");
}

/** Sends half of the body, and goes on after `event`. */
export function midway(event: () => Promise<unknown>, ending: "continue" | "end" | "cut"): Handler {
  return async ({ upstream, response }) => {
    const original = await upstream();
    const body = await buffer(original);
    const half = body.length >> 1;
    await new Promise((resolve) =>
      response.writeHead(original.statusCode ?? 502, original.headers).write(body.subarray(0, half), resolve),
    );
    await event();
    if (ending === "cut") response.destroy();
    else response.end(ending === "continue" ? body.subarray(half) : "");
  };
}

export function answer(status: number, body: string | Buffer, headers: Record<string, string> = {}): Handler {
  return ({ response }) => Promise.resolve(response.writeHead(status, headers).end(body));
}

/** As vCenter writes it. */
export function faultOf(type: string, text: string): string {
  return (
    `<soapenv:Envelope xmlns:soapenv="http://schemas.xmlsoap.org/soap/envelope/" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance">` +
    `<soapenv:Body><soapenv:Fault><faultcode>ServerFaultCode</faultcode><faultstring>${text}</faultstring>` +
    `<detail><${type}Fault xmlns="urn:vim25" xsi:type="${type}"/></detail></soapenv:Fault></soapenv:Body></soapenv:Envelope>`
  );
}
