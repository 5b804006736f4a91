/** Client of the API's routes for devices and sites. All its errors are `Failure`s. */

import type { Api } from "../../api";
import { type Fields, fields } from "../../checks";
import { path, type Reader, request, requestChange } from "../readers";
import * as responses from "../responses";

/** Rows of a page. */
const LIMIT = 25;
/** The most devices that the API lists in one response (`FLEET_PAGE` in `edgetrain/limits.py`). */
export const MAX_DEVICES = 100;

export type Device = responses.DeviceEntry;
export type Site = responses.SiteEntry;
export type Change = "suspend" | "resume" | "revoke";

export interface Page<Member> {
  readonly members: readonly Member[];
  /** Position of the next page; null on the last one. */
  readonly next: string | null;
  /** False while the service is still reading the list, as for a search among runs. */
  readonly isComplete: boolean;
}

function pageOfDevices(value: unknown, where: string): Page<Device> {
  const page = responses.DeviceList(value, where);
  return { members: page.devices, next: page.next, isComplete: page.is_complete };
}

function pageOfSites(value: unknown, where: string): Page<Site> {
  const page = responses.SiteList(value, where);
  return { members: page.sites, next: page.next, isComplete: true };
}

function confirmation(change: Change, typed: string): object {
  return change === "revoke" ? { confirm: typed } : {};
}

/** Return a request's field `seen` for a device. */
function describeDevice({ name, suspended_at, revoked_at }: Device): object {
  return { name, suspended_at, revoked_at };
}

/** Return a request's field `seen` for a site. */
function describeSite({ joined_at, suspended_at, left_at }: Site): object {
  return { joined_at, suspended_at, left_at };
}

/** The devices or the sites of a deployment. */
export class Members<Member extends { readonly name: string }> {
  constructor(
    protected readonly api: Api,
    private readonly route: "devices" | "sites",
    private readonly read: Reader<Member>,
    private readonly readPage: Reader<Page<Member>>,
    readonly idOf: (member: Member) => string,
    private readonly describe: (member: Member) => object,
  ) {}

  /** Fetch a page of those whose names begin with `prefix`, in the order of their names. */
  page(prefix: string, next: string | null): Promise<Page<Member>> {
    const query = new URLSearchParams({
      limit: String(LIMIT),
      ...(prefix !== "" && { prefix }),
      ...(next !== null && { next }),
    });
    return request(this.api, `/${this.route}?${query}`, this.readPage);
  }

  /**
   * Change a member's state, if that still is as shown, and return it.
   * A revocation needs the member's name, as the user has typed it.
   */
  change(member: Member, change: Change, typed = ""): Promise<Member> {
    const route = path`/${this.route}/${this.idOf(member)}/${change}`;
    return requestChange(this.api, route, this.read, { ...confirmation(change, typed), seen: this.describe(member) });
  }
}

export class Devices extends Members<Device> {
  constructor(api: Api) {
    super(api, "devices", responses.DeviceEntry, pageOfDevices, ({ device }) => device, describeDevice);
  }

  /** Fetch a page of a task's devices, by id. */
  pageOfTask(task: string, next: string | null): Promise<Page<Device>> {
    const query = new URLSearchParams({ limit: String(LIMIT), task, ...(next !== null && { next }) });
    return request(this.api, `/devices?${query}`, pageOfDevices);
  }

  /** Count a task's devices, as far as one page reaches. */
  async countOfTask(task: string): Promise<{ readonly count: number; readonly isExact: boolean }> {
    const { members, next } = await request(this.api, path`/devices?limit=${MAX_DEVICES}&task=${task}`, pageOfDevices);
    return { count: members.length, isExact: next === null };
  }

  /** Fetch a page of a fleet's devices, by id. */
  pageOfFleet(fleet: string): Promise<Page<Device>> {
    return request(this.api, path`/devices?limit=${MAX_DEVICES}&fleet=${fleet}`, pageOfDevices);
  }

  /** Fetch a device with its history; null if there is none with this id. */
  async withHistory(id: string): Promise<Device | null> {
    const isId = /^[\w-]{1,64}$/.test(id);
    return isId ? ((await request(this.api, path`/devices?id=${id}`, pageOfDevices)).members[0] ?? null) : null;
  }

  /**
   * Fetch the changes of a device and of its fleet from a part of the record. `next` is set if there are earlier parts.
   */
  changes({ device, fleet }: Device, next: string | null): Promise<responses.ChangesDocument> {
    const query = new URLSearchParams({ device, ...(fleet !== null && { fleet }), ...(next !== null && { next }) });
    return request(this.api, `/changes?${query}`, responses.ChangesDocument);
  }

  /** Create the code with which a new device joins, or a fleet of `count` devices. */
  enrol(name: string, count: number | null): Promise<responses.EnrolmentDocument> {
    const body = { name, ...(count !== null && { count }) };
    return requestChange(this.api, "/devices", responses.EnrolmentDocument, body);
  }

  rename(shown: Device, name: string): Promise<Device> {
    const body = { name, seen: describeDevice(shown) };
    return requestChange(this.api, path`/devices/${shown.device}/rename`, responses.DeviceEntry, body);
  }

  /**
   * Change all devices of a fleet, page by page, and return their number. `progress` gets the number so far.
   * It is refused if its device is no longer as `shown`.
   */
  async changeFleet(
    fleet: string,
    shown: Device,
    change: Change,
    typed: string,
    progress: (count: number) => void,
  ): Promise<number> {
    const seen = { device: shown.device, suspended_at: shown.suspended_at, revoked_at: shown.revoked_at };
    let count = 0;
    let next: string | null = null;
    do {
      const route: string = path`/fleets/${fleet}/${change}` + (next === null ? "" : path`?next=${next}`);
      const page = await requestChange(this.api, route, responses.FleetChange, {
        ...confirmation(change, typed),
        seen,
      });
      count += page.devices;
      next = page.next;
      progress(count);
    } while (next !== null);
    return count;
  }
}

export class Sites extends Members<Site> {
  constructor(api: Api) {
    super(api, "sites", responses.SiteEntry, pageOfSites, ({ name }) => name, describeSite);
  }

  /** Return the invitation for a site in an account, or on a server if `account` is null. */
  invite(name: string, tasks: readonly string[], account: string | null, epsilon: number | null): Promise<Fields> {
    const site = { name, tasks, account, ...(epsilon !== null && { epsilon }) };
    return requestChange(this.api, "/sites", fields, site);
  }
}
