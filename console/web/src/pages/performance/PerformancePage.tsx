// The frame of the pages about speed.
import './performance.css';
import type { ReactNode } from 'react';
import { Page, TimeRange } from '@/parts/Page';

const TABS = { Requests: '/performance', Traces: '/traces', Queries: '/queries', 'Hot keys': '/performance/heat' };

export const PerformancePage = ({ tools = <TimeRange />, children }: { tools?: ReactNode; children: ReactNode }) => (
  <Page title="Performance" tabs={TABS} tools={tools}>
    {children}
  </Page>
);
