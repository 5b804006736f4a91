/** What a user may do, by the groups in the token. It decides only what is shown: the service checks each request. */

export interface Rights {
  /** Start and stop runs, and read their reports. */
  readonly runs: boolean;
  /** Promote and roll out models, and manage devices and sites. */
  readonly operates: boolean;
  readonly reviews: boolean;
}

/** The groups are those of the user pool (`stacks/identity.py`). */
export function rightsOf(groups: readonly unknown[]): Rights {
  const operates = groups.includes("operators");
  return { runs: operates || groups.includes("admins"), operates, reviews: groups.includes("reviewers") };
}
