/** Shows the sites, and invites new ones. */

import { make } from "../../page/elements";
import { saveFile } from "../../page/saving";
import { ask, tell } from "../dialog";
import { moment, plain } from "../numbers";
import { command, field, hint, nameField, twoLines } from "../parts";
import { linkToRunById } from "../runs/names";
import type { Screen } from "../screen";
import { type Site, Sites } from "./fleet";
import { lines, Roster, timeAgo } from "./roster";
import { changesIn, commandLine, siteState } from "./words";

function masksOf({ masks, peers }: Site): Node | string {
  if (masks === "peers") {
    return twoLines("among peers", peers.join(", "));
  }
  return masks === null ? "unknown" : { keeper: "for the keeper", optional: "not required" }[masks];
}

/** Return a site's tasks, and mark those that only its owner or only the operator has chosen. */
function listTasks({ tasks, invited }: Site): string[] {
  return [
    ...tasks.map((task) => (invited.includes(task) ? task : `${task} (offered)`)),
    ...invited.filter((task) => !tasks.includes(task)).map((task) => `${task} (invited)`),
  ];
}

export function showSites(screen: Screen): Promise<void> {
  const sites = new Sites(screen.api);
  const refusal = ({ run_id: run, round, reason }: Site["refusals"][number]) =>
    make("span", {}, linkToRunById(screen.api, run), `, round ${round}: ${reason}`);
  return new Roster<Site>(screen, sites, {
    noun: "site",
    about: "Organisations that train in their own AWS account or on their own server, within their own policy.",
    columns: [
      {
        title: "Runs in",
        cell: ({ account, region }) => (account === null ? "its own server" : twoLines(`account ${account}`, region)),
      },
      { title: "Tasks", cell: (site) => lines(listTasks(site)) },
      {
        title: "Epsilon spent",
        cell: ({ budget }) => (budget === null ? "no budget" : `${plain(budget.spent)} of ${plain(budget.epsilon)}`),
      },
      { title: "Masks", cell: masksOf },
      { title: "Refusals", look: "text", cell: ({ refusals }) => lines(refusals.map(refusal)) || "none" },
    ],
    // The service remembers a site's work only for some days,
    // so the time of joining may be long before its last request.
    lastSeen: ({ seen_at: seen }) => (seen === null ? "no recent work" : timeAgo(seen)),
    stateOf: siteState,
    changesOf: (site) => changesIn(siteState(site)),
    suspension: "It gets no work until you resume it.",
    revocation:
      "The site's key and its invitations stop working, and runs that need the site fail. It needs a new invitation to join again.",
    add: ["Invite a site", () => invite(screen, sites)],
  }).open();
}

async function invite({ signal }: Screen, sites: Sites): Promise<void> {
  const name = nameField(true);
  const tasks = make("input", { type: "text", required: true, autocapitalize: "off", spellcheck: false });
  const account = make("input", { type: "text", inputMode: "numeric", pattern: "[0-9]{12}", title: "12 digits" });
  const epsilon = make("input", {
    type: "number",
    min: "0.1",
    max: "50",
    step: "any",
    value: "8",
    placeholder: "none",
  });
  const content = [
    field("Name", name, "Letters, digits, - and _. A site that has joined is invited to further tasks."),
    field("Tasks", tasks, "The names of the tasks that it may train, separated by commas."),
    field("AWS account", account, "12 digits. Leave it empty for a site on a server."),
    field(
      "Proposed epsilon",
      epsilon,
      "The site's privacy budget for each example; its owner decides. Without one, you could reconstruct its rows.",
    ),
  ];
  const work = () =>
    sites.invite(
      name.value,
      tasks.value.split(/[\s,]+/).filter(Boolean),
      account.value || null,
      epsilon.value === "" ? null : epsilon.valueAsNumber,
    );
  const invitation = await ask({ title: "Invite a site", content, action: "Create the invitation", work }, signal);
  if (invitation === null) {
    return;
  }
  const file = `${name.value}.json`;
  const save = make("button", { type: "button", className: "primary" }, `Save ${file}`);
  save.addEventListener("click", () => saveFile(file, `${JSON.stringify(invitation, null, 2)}\n`, "application/json"));
  const expiry = moment(String(invitation["expires_at"]));
  const forJoined = [
    make(
      "p",
      {},
      `This site has joined already, and keeps its privacy budget. Send this file to its owner, who accepts before ${expiry}, in the folder of the site's policy:`,
    ),
    command(commandLine("edgetrain", "site", "new", file, "--data", "PLACE")),
    hint("The new tasks are listed as invited until the owner has accepted them."),
  ];
  const forNew = [
    make(
      "p",
      {},
      `Send this file to the site's owner like a password. It replaces earlier invitations of this name, and works once, before ${expiry}. The owner continues with:`,
    ),
    command(commandLine("edgetrain", "site", "new", file, "--data", "PLACE", "--epsilon", epsilon.value || "NUMBER")),
    hint("The invitation is not shown again. The site is listed when it has joined."),
  ];
  const shown = invitation["code"] === null ? forJoined : forNew;
  await tell(`The invitation for ${name.value}`, shown, [save], signal);
}
