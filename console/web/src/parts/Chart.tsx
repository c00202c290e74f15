// Lines over time, by uPlot. The legend has the values under the pointer, or else the latest.
import { useComputedColorScheme } from '@mantine/core';
import { useElementSize, useMergedRef } from '@mantine/hooks';
import { useEffect, useRef, useState } from 'react';
import uPlot from 'uplot';
import { Link } from 'wouter';
import { Clock } from './Figure';
import { colourOf, Dot } from './marks';

export type Line = { name: string; href: string; values: (number | null)[] };
type Props = { times: number[]; lines: Line[]; format: (value: number | null) => string; height: number };

const POWERS_OF_TWO = Array.from({ length: 56 }, (_, i) => 2 ** i);
const ROUND_STEPS = Array.from({ length: 17 }, (_, i) => [1, 2, 5].map(digit => +`${digit}e${i - 2}`)).flat();

function optionsOf({ lines, format, height }: Props, width: number): uPlot.Options {
  const colour = (name: string) => () => getComputedStyle(document.body).getPropertyValue(name);
  const axis = {
    stroke: colour('--quiet'),
    ticks: { show: false },
    font: `11px ${getComputedStyle(document.body).fontFamily}`,
  };
  return {
    width,
    height,
    padding: [8, 24, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false }, sync: { key: 'page' } },
    scales: { y: { range: (_, _least, most) => [0, most * 1.1 || 1] } },
    axes: [
      {
        ...axis,
        size: 26,
        space: 80,
        grid: { show: false },
        values: [
          [86400, '{D} {MMM}'],
          [60, '{HH}:{mm}'],
          [0, '{HH}:{mm}:{ss}'],
        ],
      },
      {
        ...axis,
        size: 72,
        space: 22,
        grid: { stroke: colour('--line'), width: 1 },
        values: (_, ticks) => ticks.map(format),
        incrs: format(1).includes('B') ? POWERS_OF_TWO : ROUND_STEPS,
      },
    ],
    series: [
      {},
      ...lines.map((_, i) => ({
        stroke: colourOf(i),
        fill: lines.length === 1 ? `${colourOf(i)}1c` : undefined,
        width: 1.75,
        points: { show: false, size: 4, fill: colourOf(i), filter: lonePoints },
      })),
    ],
  };
}

/** A value between two gaps makes no line, so it gets a dot. */
function lonePoints(plot: uPlot, series: number) {
  const values = [...plot.data[series]];
  return values.flatMap((value, i) => (value != null && values[i - 1] == null && values[i + 1] == null ? [i] : []));
}

export function Chart(props: Props) {
  const { times, lines, format, height } = props;
  const { ref, width } = useElementSize();
  const frame = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(null);
  const [at, setAt] = useState<number | null>(null);
  const theme = useComputedColorScheme();
  const data: uPlot.AlignedData = [times, ...lines.map(line => line.values)];

  useEffect(() => {
    if (!width) return;
    const hooks = { setCursor: [({ cursor }: uPlot) => setAt(cursor.idx ?? null)] };
    const made = (plot.current = new uPlot({ ...optionsOf(props, width), hooks }, data, frame.current!));
    return () => made.destroy();
  }, [width, theme, lines.length, format(1)]);
  useEffect(() => plot.current?.setData(data), [lines]);

  return (
    <div>
      <div ref={useMergedRef(ref, frame)} style={{ height, overflow: 'hidden' }} aria-hidden />
      <div className="legend">
        {lines.map(({ name, href, values }, i) => (
          <Link key={i} href={href}>
            <Dot colour={colourOf(i)} /> {name} <b>{format(values.at(at ?? -1) ?? null)}</b>
          </Link>
        ))}
        {at !== null && (
          <span>
            at <Clock at={times[at]} />
          </span>
        )}
      </div>
    </div>
  );
}
