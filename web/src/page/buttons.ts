/** The console's buttons for commands. The service's sentences name commands, because every entrance shows them. */

const BUTTONS: readonly (readonly [command: RegExp, button: string])[] = [
  [/^edgetrain models promote [\w-]+ --version /, "Promote under Versions"],
  [/^edgetrain schedule [\w-]+ (--rounds 0 )?--resume$/, "Resume under Versions"],
  [/^edgetrain runs resume /, "Resume on the run's page"],
  [/^edgetrain (devices|sites) restore /, "Restore under Clients"],
  [/^edgetrain devices enrol /, "Add devices under Clients"],
];

/** Return the words that follow a command in a sentence, or nothing if no button does its work. */
export function nameButton(command: string): string {
  const button = BUTTONS.find(([pattern]) => pattern.test(command))?.[1];
  return button === undefined ? "" : ` (or press ${button})`;
}
