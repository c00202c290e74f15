// Keys over time. A hot key is a strong line, and a scan is a diagonal.
import { SegmentedControl, Title } from '@mantine/core';
import { type PointerEvent, useState } from 'react';
import { useAsk } from '@/api/client';
import { type ContendedKey, GetHeat, type HeatBand, type HotKey } from '@/api/console';
import { useSeconds } from '@/api/figures';
import { clock, count, distinct, duration, percent, rate } from '@/format';
import { Answer, Empty } from '@/parts/Answer';
import { Plain } from '@/parts/Figure';
import { Panel } from '@/parts/Page';
import { type Column, numbers, Rows } from '@/parts/Rows';
import { useParameters } from '@/paths';
import { PerformancePage } from './PerformancePage';

const KEPT_SECONDS = 3600;

const keysOf = ({ first = '', last = '' }: HeatBand) => (first === last ? first : `${first} … ${last}`);

/** From the ground through blue and red to yellow. The root keeps lukewarm keys visible. */
function heatColour(share: number) {
  const stops = ['var(--track)', '#5c7cfa', '#e64980', '#ffb224'];
  const place = Math.sqrt(share) * (stops.length - 1);
  const low = Math.min(Math.floor(place), stops.length - 2);
  return `color-mix(in oklab, ${stops[low]}, ${stops[low + 1]} ${Math.round((place - low) * 100)}%)`;
}

const stripes = (shares: number[]) =>
  `linear-gradient(to right, ${shares.map((share, i) => `${heatColour(share)} 0 ${(100 * (i + 1)) / shares.length}%`)})`;

const overTime = () => '#keys-over-time';
const COLUMNS: Column<HotKey>[] = [
  { head: 'Key', show: hot => <code>{hot.key}</code>, wraps: true, plain: 'data' },
  { head: 'Database or table', show: hot => hot.space, plain: 'id' },
  numbers('Share of its load', hot => hot.share, percent, overTime),
  numbers('Reads', hot => hot.reads, rate, overTime),
  numbers('Writes', hot => hot.writes, rate, overTime),
];
const CONTENDED: Column<ContendedKey>[] = [
  { head: 'Key or index', show: one => <code>{one.key}</code>, wraps: true, plain: 'data' },
  { head: 'Database', show: one => one.space, plain: 'id' },
  numbers('Waits', one => one.waits, count, 'leaf'),
  numbers('Time waited', one => 1e9 * (one.waitedSeconds ?? 0), duration, 'leaf'),
  numbers('Aborts', one => one.aborts, count, 'leaf'),
];
const ADVICE =
  'Totals of the period, up to an hour. Shorten these transactions, narrow their queries, or split the entities. ' +
  'See also “Choose a concurrency mode” in the Datastore guide.';

const ACCESSES = ['Both', 'Reads', 'Writes'];

export function HeatPage() {
  const [seconds] = useSeconds();
  const [{ accesses }, set] = useParameters();
  const kind = ACCESSES.find(one => one === accesses) ?? 'Both';
  const heat = useAsk(GetHeat, { seconds: Math.min(seconds, KEPT_SECONDS) });
  return (
    <PerformancePage>
      <Panel title="Hottest keys">
        <Answer to={heat}>
          {({ hottest }) => <Rows rows={hottest} columns={COLUMNS} first={3} empty="No single key stands out." />}
        </Answer>
      </Panel>
      <Panel title="Contended keys" about={heat.data?.contended && ADVICE}>
        <Answer to={heat}>
          {({ contended }) => (
            <Rows rows={contended} columns={CONTENDED} first={5} empty="No transaction waited or aborted on a key." />
          )}
        </Answer>
      </Panel>
      <Panel
        title="Keys over time"
        about="Keys run from top to bottom. A hot key has a line of its own, in bold. A process keeps an hour, and forgets it when it restarts."
        tools={
          <SegmentedControl
            size="xs"
            aria-label="Accesses"
            data={ACCESSES}
            value={kind}
            onChange={value => set({ accesses: value })}
          />
        }
      >
        <Answer to={heat} height={300}>
          {({ times = [], bands, hottest = [] }) =>
            bands ? (
              <HeatMap times={times} bands={bands} hottest={hottest} kind={kind} />
            ) : (
              <Empty>No key was sampled in this time.</Empty>
            )
          }
        </Answer>
      </Panel>
    </PerformancePage>
  );
}

type MapProps = { times: number[]; bands: HeatBand[]; hottest: HotKey[]; kind: string };

function HeatMap({ times, bands, hottest, kind }: MapProps) {
  const isHot = (band: HeatBand) => hottest.some(({ space, key }) => space === band.space && key === keysOf(band));
  const [at, setAt] = useState(-1);
  const rates = ({ reads = [], writes = [] }: HeatBand) =>
    times.map((_, i) => (kind === 'Writes' ? 0 : +reads[i] || 0) + (kind === 'Reads' ? 0 : +writes[i] || 0));
  const most = Math.max(...bands.map(band => Math.max(...rates(band)))) || 1;
  const point = (event: PointerEvent) =>
    setAt(
      Math.min(
        times.length - 1,
        Math.floor((event.nativeEvent.offsetX / event.currentTarget.clientWidth) * times.length),
      ),
    );
  return (
    <div onPointerLeave={() => setAt(-1)}>
      <div className="lane heat" data-plain="scale">
        <span className="legend">
          0 <span style={{ width: 120, background: stripes(Array.from({ length: 21 }, (_, i) => i / 20)) }} />{' '}
          {rate(most)}
        </span>
        <span className="ruler">
          {[0, times.length >> 1, -1].map((i, key) => (
            <span key={key}>{clock(times.at(i)!)}</span>
          ))}
        </span>
        <b>{at < 0 ? 'latest' : clock(times[at])}</b>
      </div>
      {distinct(bands.map(band => band.space)).map(space => (
        <div key={space}>
          <Title order={3} fz="sm" mt="xs" data-plain="id">
            {space}
          </Title>
          {bands
            .filter(band => band.space === space)
            .map((band, i) => (
              <div key={i} className="lane heat" title={keysOf(band)}>
                <Plain is="data">
                  {isHot(band) ? <b>{keysOf(band)}</b> : <span className="quiet">{keysOf(band)}</span>}
                </Plain>
                <span onPointerMove={point} style={{ background: stripes(rates(band).map(value => value / most)) }} />
                <Plain is="leaf">{rate(rates(band).at(at))}</Plain>
              </div>
            ))}
        </div>
      ))}
    </div>
  );
}
