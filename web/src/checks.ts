/** Type checks for JSON from outside the app. Each function returns the value with its type, or throws an error that
 * names the field.
 */

export type Fields = Readonly<Record<string, unknown>>;

export class Unexpected extends Error {}

export function fields(value: unknown, where: string): Fields {
  if (typeof value === "object" && value !== null && !Array.isArray(value)) {
    return value as Fields;
  }
  throw new Unexpected(`${where} is not an object`);
}

export function list(value: unknown, where: string): readonly unknown[] {
  if (Array.isArray(value)) {
    return value;
  }
  throw new Unexpected(`${where} is not a list`);
}

export function text(value: unknown, where: string): string {
  if (typeof value === "string" && value !== "") {
    return value;
  }
  throw new Unexpected(`${where} is not a text, or is empty`);
}

export function number(value: unknown, where: string): number {
  if (typeof value === "number" && Number.isFinite(value)) {
    return value;
  }
  throw new Unexpected(`${where} is not a number`);
}

export function flag(value: unknown, where: string): boolean {
  if (typeof value === "boolean") {
    return value;
  }
  throw new Unexpected(`${where} is neither true nor false`);
}

/** The part of JSON Schema that generated schemas use (`tools/ticket_schema.py`). */
export interface Schema {
  readonly type?: string;
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly Schema[];
  readonly items?: Schema;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
}

/** Check a value against a schema. Fields that the schema does not name are not checked. */
export function conforming(value: unknown, schema: Schema, where: string): void {
  const { type, anyOf, items } = schema;
  if (anyOf !== undefined) {
    // The only unions are those of one type with null.
    conforming(value, anyOf.find((one) => (one.type === "null") === (value === null)) ?? {}, where);
  } else if (schema.enum !== undefined && !schema.enum.includes(value)) {
    throw new Unexpected(`${where} is not one of ${schema.enum.join(", ")}`);
  } else if (type === "object") {
    conformingFields(fields(value, where), schema, where);
  } else if (type === "array") {
    for (const item of list(value, where)) {
      conforming(item, items ?? {}, where);
    }
  } else {
    SINGLE_VALUES[type ?? ""]?.(value, where);
  }
}

function conformingFields(found: Fields, { properties = {}, required = [] }: Schema, where: string): void {
  for (const [name, inner] of Object.entries(properties)) {
    if (found[name] !== undefined || required.includes(name)) {
      conforming(found[name], inner, `${where}.${name}`);
    }
  }
}

const SINGLE_VALUES: Readonly<Record<string, (value: unknown, where: string) => unknown>> = {
  string: text,
  number,
  integer: number,
  boolean: flag,
};
