// The console's pages. console/web/README.md says how they are put together.
import '@mantine/core/styles.css';
import 'uplot/dist/uPlot.min.css';
import './shell/theme.css';
import './parts/parts.css';
import { MantineProvider } from '@mantine/core';
import { createRoot } from 'react-dom/client';
import { keepSecret } from './api/client';
import { Shell } from './shell/Shell';

keepSecret();
addEventListener('hashchange', () => keepSecret() && location.reload());
createRoot(document.getElementById('root')!).render(
  <MantineProvider
    defaultColorScheme="auto"
    theme={{
      primaryColor: 'indigo',
      primaryShade: 8,
      respectReducedMotion: true,
      fontFamily: 'Inter, -apple-system, "Segoe UI", Roboto, Helvetica, Arial, sans-serif',
    }}
  >
    <Shell />
  </MantineProvider>,
);
