/** Client of the API's routes for devices and sites. All its errors are `Failure`s. */

import { type Api, postRequest } from "../../api";
import { type Fields, fields, flag, number, text } from "../../checks";
import { anyText, listOf, oneOf, optional, path, type Read, type Reader, record, request } from "../readers";

/** Rows of a page. */
const LIMIT = 25;

const DEVICE = record({
  device: text,
  name: anyText,
  state: oneOf("enrolled", "suspended", "revoked"),
  enrolled_at: text,
  seen_at: optional(text),
  software: optional(anyText),
  models: listOf(
    record({ task: text, version: optional(number), failure: optional(record({ version: number, reason: anyText })) }),
  ),
  /** `refused` counts updates in a row. */
  training: listOf(
    record({ task: text, counted: number, refused: number, reason: optional(anyText), suspended_at: optional(text) }),
  ),
});
const SITE = record({
  name: text,
  state: oneOf("joined", "suspended", "left"),
  joined_at: text,
  account: optional(text),
  region: optional(anyText),
  tasks: listOf(text),
  seen_at: optional(text),
  software: optional(anyText),
  refusals: listOf(record({ run_id: text, round: number, reason: anyText })),
});
const ENROLMENT = record({ name: text, code: text, api: text, expires_at: text });

export type Device = Read<typeof DEVICE>;
export type Site = Read<typeof SITE>;
export type Change = "suspend" | "resume" | "revoke";

export interface Page<Member> {
  readonly members: readonly Member[];
  /** Position of the next page; null on the last one. */
  readonly next: string | null;
  /** False while the service is still indexing older members. */
  readonly isComplete: boolean;
}

/** The devices or the sites of a deployment. */
export class Members<Member extends { readonly name: string }> {
  constructor(
    protected readonly api: Api,
    private readonly route: "devices" | "sites",
    private readonly read: Reader<Member>,
    readonly idOf: (member: Member) => string,
  ) {}

  /** Fetch a page of those whose names begin with `prefix`, in the order of their names. */
  page(prefix: string, next: string | null): Promise<Page<Member>> {
    const query = new URLSearchParams({
      limit: String(LIMIT),
      ...(prefix !== "" && { prefix }),
      ...(next !== null && { next }),
    });
    return request(this.api, `/${this.route}?${query}`, (value, where) => {
      const rest = record({ next: optional(text), is_complete: optional(flag) })(value, where);
      const members = listOf(this.read)(fields(value, where)[this.route], this.route);
      return { members, next: rest.next, isComplete: rest.is_complete ?? true };
    });
  }

  /** Change a member's state, and return it. A revocation needs the member's name, as the user has typed it. */
  change(member: Member, change: Change, typed = ""): Promise<Member> {
    const how = change === "revoke" ? postRequest({ confirm: typed }) : { method: "POST" };
    return request(this.api, path`/${this.route}/${this.idOf(member)}/${change}`, this.read, how);
  }
}

export class Devices extends Members<Device> {
  constructor(api: Api) {
    super(api, "devices", DEVICE, ({ device }) => device);
  }

  /** Create the code with which a new device joins. */
  enrol(name: string): Promise<Read<typeof ENROLMENT>> {
    return request(this.api, "/devices", ENROLMENT, postRequest({ name }));
  }
}

export class Sites extends Members<Site> {
  constructor(api: Api) {
    super(api, "sites", SITE, ({ name }) => name);
  }

  /** Return the invitation for a site in an account, or on a server if `account` is null. */
  invite(name: string, tasks: readonly string[], account: string | null): Promise<Fields> {
    return request(this.api, "/sites", fields, postRequest({ name, tasks, account }));
  }
}
