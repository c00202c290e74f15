// Which page an address leads to. `strata status` prints these addresses too.
import { Database, Gauge, HeartPulse, Receipt, ScrollText, Server, Waypoints, Wrench } from 'lucide-react';
import { Redirect, Route, Switch, useLocation } from 'wouter';
import { AuditPage } from '@/pages/audit/AuditPage';
import { EntitiesPage } from '@/pages/data/EntitiesPage';
import { IndexesPage } from '@/pages/data/IndexesPage';
import { RowsPage } from '@/pages/data/RowsPage';
import { SqlPage } from '@/pages/data/SqlPage';
import { TablesPage } from '@/pages/data/TablesPage';
import { HealthPage } from '@/pages/health/HealthPage';
import { MachinePage } from '@/pages/machines/MachinePage';
import { MachinesPage } from '@/pages/machines/MachinesPage';
import { TaskPage } from '@/pages/machines/TaskPage';
import { MapPage } from '@/pages/map/MapPage';
import { OperationsPage } from '@/pages/operations/OperationsPage';
import { HeatPage } from '@/pages/performance/HeatPage';
import { MetricPage } from '@/pages/performance/MetricPage';
import { QueriesPage } from '@/pages/performance/QueriesPage';
import { RequestsPage } from '@/pages/performance/RequestsPage';
import { ScalingPage } from '@/pages/performance/ScalingPage';
import { ShapePage } from '@/pages/performance/ShapePage';
import { TracePage } from '@/pages/performance/TracePage';
import { TracesPage } from '@/pages/performance/TracesPage';
import { UsagePage } from '@/pages/usage/UsagePage';
import { Boundary } from '@/parts/Answer';
import { Page } from '@/parts/Page';
import { DATA_ONLY, HOME, isServed } from '@/paths';

export const SECTIONS = [
  { name: 'Health', path: '/health', has: /^\/health/, Icon: HeartPulse },
  { name: 'Map', path: '/map', has: /^\/map/, Icon: Waypoints },
  { name: 'Machines', path: '/machines', has: /^\/(machines|tasks)/, Icon: Server },
  { name: 'Performance', path: '/performance', has: /^\/(performance|traces|queries|metrics)/, Icon: Gauge },
  { name: 'Data', path: '/data', has: /^\/data/, Icon: Database },
  // Otherwise it is a tab of Performance.
  ...(DATA_ONLY ? [{ name: 'Queries', path: '/queries', has: /^\/queries/, Icon: Gauge }] : []),
  { name: 'Usage', path: '/usage', has: /^\/usage/, Icon: Receipt },
  { name: 'Operations', path: '/operations', has: /^\/operations/, Icon: Wrench },
  { name: 'Audit log', path: '/audit', has: /^\/audit/, Icon: ScrollText },
].filter(section => isServed(section.path));

/** The router has decoded all but signs such as : and /. A % that is left may stand for itself. */
const decodeRest = (part: string) => part.replace(/%[2-4][\dA-F]/gi, decodeURIComponent);

export function Routes() {
  const [path] = useLocation();
  if (path === '/' || !isServed(path)) return <Redirect to={HOME} replace />;
  return (
    <Boundary>
      <Switch>
        <Route path="/health" component={HealthPage} />
        <Route path="/map" component={MapPage} />
        <Route path="/machines" component={MachinesPage} />
        <Route path="/machines/:name">{({ name }) => <MachinePage name={name} />}</Route>
        <Route path={/^\/tasks\/(?<job>[^/]+)\/(?<index>\d+)$/}>
          {({ job, index }) => <TaskPage job={job!} index={+index!} />}
        </Route>
        <Route path="/performance" component={RequestsPage} />
        <Route path="/performance/heat" component={HeatPage} />
        <Route path="/performance/scaling" component={ScalingPage} />
        <Route path="/traces" component={TracesPage} />
        <Route path="/traces/:id">{({ id }) => <TracePage id={id} />}</Route>
        <Route path="/queries" component={QueriesPage} />
        <Route path="/queries/:id">{({ id }) => <ShapePage id={id} />}</Route>
        <Route path="/metrics/:metric">{({ metric }) => <MetricPage metric={metric} />}</Route>
        <Route path="/data" component={EntitiesPage} />
        <Route path="/data/rows" component={RowsPage} />
        <Route path="/data/sql" component={SqlPage} />
        <Route path="/data/tables" component={TablesPage} />
        <Route path="/data/indexes" component={IndexesPage} />
        <Route path="/usage/:project?">{({ project }) => <UsagePage project={project && decodeRest(project)} />}</Route>
        <Route path="/operations" component={OperationsPage} />
        <Route path="/audit" component={AuditPage} />
        <Route>
          <Page title="No such page" about="The menu lists all that there are." />
        </Route>
      </Switch>
    </Boundary>
  );
}
