// The frame of the pages about speed. A console with --data-only has just one of them.
import './performance.css';
import type { ReactNode } from 'react';
import { Page, TimeRange } from '@/parts/Page';
import { DATA_ONLY } from '@/paths';

const TABS = {
  Requests: '/performance',
  Traces: '/traces',
  Queries: '/queries',
  'Hot keys': '/performance/heat',
  Scaling: '/performance/scaling',
};

export const PerformancePage = ({ tools = <TimeRange />, children }: { tools?: ReactNode; children: ReactNode }) => (
  <Page title={DATA_ONLY ? 'Queries' : 'Performance'} tabs={DATA_ONLY ? undefined : TABS} tools={tools}>
    {children}
  </Page>
);
