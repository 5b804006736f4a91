/** Saves files from the page on the user's device. */

/** Time until the file's URL is released. A browser needs it only until it has begun to read the file. */
const KEPT_MILLISECONDS = 60_000;

export function saveFile(name: string, content: BlobPart, type: string): void {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([content], { type }));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), KEPT_MILLISECONDS);
}
