// Numbers for people. As in proto3 JSON, a missing number is 0. null is not known.
export type Amount = number | string | undefined | null;

const three = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 });
const short = (n: number) => (Math.abs(n) >= 1000 ? Math.round(n).toLocaleString('en') : three.format(+n.toFixed(3)));
const known = (format: (n: number) => string) => (amount?: Amount) => (amount === null ? '–' : format(+(amount ?? 0)));

function scaled(units: Record<string, number>, round = short) {
  const all = Object.entries(units);
  return known(n => {
    const [name, size] = all.findLast(([, size]) => n >= size) ?? all[0];
    return n ? `${round(n / size)} ${name}` : '0';
  });
}

export const count = known(short);
export const rate = known(n => (n > 0 && n < 0.01 ? '<0.01/s' : `${short(+n.toFixed(2))}/s`));
export const cores = known(n => `${short(n)} cores`);
export const percent = known(n => (n > 0 && n < 0.01 ? '<1%' : `${Math.floor(n * 100)}%`));
export const bytes = scaled({ B: 1, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30, TiB: 2 ** 40, PiB: 2 ** 50 });
/** Of nanoseconds. */
export const duration = scaled({ ns: 1, µs: 1e3, ms: 1e6, s: 1e9 });
/** Of seconds. */
export const period = scaled({ s: 1, min: 60, h: 3600, d: 86400 }, n => short(Math.round(n)));
export const plural = (n: Amount, noun: string) => `${count(n)} ${noun}${Number(n) === 1 ? '' : 's'}`;

/** Of seconds since 1970, in the viewer's time zone. The day is left out when it is today. */
export function clock(seconds: number) {
  const time = new Date(seconds * 1000);
  const today = time.toDateString() === new Date().toDateString();
  return time.toLocaleString('en-GB', { timeStyle: 'medium', dateStyle: today ? undefined : 'medium' });
}

export const sum = <T>(items: T[], amount: (item: T) => Amount) =>
  items.reduce((all, item) => all + +(amount(item) ?? 0), 0);
export const distinct = <T>(items: T[]) => [...new Set(items)];
/** "google.datastore.v1.Datastore/Commit" becomes "Datastore/Commit". */
export const methodName = (method = '') => method.replace(/^[\w.]+\.(?=\w+\/\w+$)/, '');
/** Begins a text with a capital, unless it begins with a name such as m2 or txserver/1. */
export const sentence = (text = '') => text.replace(/^[a-z](?=[a-z]*[ ,]|[a-z]*$)/, letter => letter.toUpperCase());
/** For a command that a person copies into a shell. */
export const shellWord = (text: string) => (/^[\w./:-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`);
