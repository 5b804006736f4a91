/** Chooses the few fields of the form for a run that fit a task. The others are folded away. */

import type { Task } from "./runs";

export type UsualField = "who" | "sites" | "imported" | "devices" | "rounds" | "privacy" | "masked" | "promote";

type Fitted = Pick<Task, "clients" | "devices" | "sites" | "has_trainer" | "has_learner" | "budget">;

/** Return who trains, the rounds, the promotion, and if that leaves room, the protection that suits the model. */
export function chooseUsualFields(task: Fitted): readonly UsualField[] {
  const clients = chooseClientFields(task);
  if (task.budget !== null) {
    return [...clients, "rounds", "privacy", "promote"]; // the run will spend some of the budget
  }
  if (clients.length > 1) {
    return [...clients, "rounds", "promote"];
  }
  return [...clients, "rounds", task.has_learner ? "masked" : "privacy", "promote"];
}

/** Return whether the service can train and measure a task on imported data. It never runs a task's own trainer. */
export function usesImport({ clients, has_trainer: hasTrainer }: Pick<Task, "clients" | "has_trainer">): boolean {
  return clients > 0 && !hasTrainer;
}

function chooseClientFields(task: Fitted): readonly UsualField[] {
  const { devices, sites } = task;
  const hasImported = usesImport(task);
  if (sites.length > 0) {
    // The choice in "who" hides one of the two fields that follow it.
    return hasImported || devices > 0 ? ["who", "sites", hasImported ? "imported" : "devices"] : ["sites"];
  }
  if (!hasImported) {
    return ["devices"]; // browsers need no enrolment, so a task without clients may have them
  }
  return devices > 0 ? ["imported", "devices"] : ["imported"];
}
