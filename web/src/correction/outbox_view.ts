/** The line above every page that says which corrections and reviews wait, and what has become of them. */

import { Failure, failureOf } from "../failures";
import { block, setText } from "../page/elements";
import type { Notice } from "../page/notice";
import type { Outbox } from "./outbox";
import { type Attempt, needsSignIn, outboxWords } from "./words";

/** Show the outbox's state, and start sending. */
export function showOutbox(outbox: Outbox, notice: Notice): void {
  const line = block("outbox");
  const attempts = new Map<string, Attempt>();
  const show = () => {
    setText(line, outboxWords([...attempts.values()]));
    line.hidden = attempts.size === 0;
  };
  outbox.watch((work, outcome) => {
    const earlier = attempts.get(work.id)?.outcome;
    if (needsSignIn(outcome) && !(earlier && needsSignIn(earlier))) {
      notice.show(new Failure("not-signed-in"));
    }
    attempts.set(work.id, { work, outcome });
    show();
  });
  addEventListener("hashchange", () => {
    for (const [id, { outcome }] of attempts) {
      if (outcome.state === "sent") {
        attempts.delete(id);
      }
    }
    show();
  });
  const start = () => void outbox.keepSending().catch((error: unknown) => notice.show(failureOf(error), start));
  start();
}
