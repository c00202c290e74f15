// The frame around all pages: the verdict, the sections, and the theme.
import { ActionIcon, AppShell, Burger, Group, Kbd, useComputedColorScheme, useMantineColorScheme } from '@mantine/core';
import { useDidUpdate, useDisclosure, useHotkeys, useMediaQuery, useWindowEvent } from '@mantine/hooks';
import { Moon, Sun } from 'lucide-react';
import { useRef } from 'react';
import { Link, useLocation } from 'wouter';
import { openDialogs } from '@/parts/dialogs';
import { useStatus, verdictOf } from '@/parts/Findings';
import { Tag } from '@/parts/marks';
import { DATA_ONLY, HOME, READ_ONLY } from '@/paths';
import { Routes, SECTIONS } from './Routes';

export function Shell() {
  const [path, go] = useLocation();
  const [menuOpen, menu] = useDisclosure();
  const wide = useMediaQuery('(min-width: 48em)');
  const main = useRef<HTMLElement>(null);

  useHotkeys(SECTIONS.map((section, i) => [`${i + 1}`, () => openDialogs() || go(section.path)]));
  useWindowEvent('keydown', event => event.key === 'Escape' && menu.close());
  useDidUpdate(() => {
    main.current?.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [path]);

  return (
    <AppShell
      header={{ height: 54 }}
      navbar={{ width: 190, breakpoint: 'sm', collapsed: { mobile: !menuOpen } }}
      padding={{ base: 'sm', sm: 'lg' }}
      transitionDuration={0}
    >
      <AppShell.Header onClick={event => (event.target as Element).closest('a') && menu.close()}>
        <a className="skip" href="#main">
          Skip to the page
        </a>
        <Group h="100%" px="md" gap="sm" wrap="nowrap">
          <Burger
            opened={menuOpen}
            onClick={menu.toggle}
            hiddenFrom="sm"
            size="sm"
            aria-label="Menu"
            aria-expanded={menuOpen}
          />
          <Link href={HOME} className="brand">
            <img src="/icon.svg" alt="" width={24} />
            Strata
          </Link>
          {READ_ONLY && <span className="quiet">Read-only</span>}
          {DATA_ONLY ? <span style={{ flex: 1 }} /> : <CellVerdict />}
          <ThemeButton />
        </Group>
      </AppShell.Header>
      <AppShell.Navbar p="xs" aria-label="Sections" inert={!wide && !menuOpen} onClick={menu.close}>
        <AppShell.Section grow>
          {SECTIONS.map(section => (
            <Link
              key={section.path}
              href={section.path}
              className="section-link"
              data-tone="accent"
              aria-current={section.has.test(path) ? 'page' : undefined}
            >
              <section.Icon size={18} />
              {section.name}
            </Link>
          ))}
        </AppShell.Section>
        <Group justify="space-between" fz="xs" c="dimmed" p="xs" gap={0}>
          <span hidden={DATA_ONLY}>
            Keys <Kbd size="xs">1</Kbd> to <Kbd size="xs">{SECTIONS.length}</Kbd>
          </span>
          <a className="quiet" href="/licences.txt">
            Licences
          </a>
        </Group>
      </AppShell.Navbar>
      <AppShell.Main id="main" ref={main} tabIndex={-1}>
        <Routes key={path} />
      </AppShell.Main>
    </AppShell>
  );
}

function CellVerdict() {
  const status = useStatus();
  const { tone, word } = verdictOf(status);
  return (
    <Group gap="sm" ml="auto" wrap="nowrap" role="status">
      <span className="quiet mantine-visible-from-sm">{status.data && `Cluster ${status.data.cell}`}</span>
      <Link href="/health">
        <Tag tone={tone}>{word}</Tag>
      </Link>
    </Group>
  );
}

function ThemeButton() {
  const { setColorScheme } = useMantineColorScheme();
  const other = useComputedColorScheme() === 'dark' ? 'light' : 'dark';
  return (
    <ActionIcon variant="default" size="lg" onClick={() => setColorScheme(other)} aria-label={`Use the ${other} theme`}>
      {other === 'dark' ? <Moon size={17} /> : <Sun size={17} />}
    </ActionIcon>
  );
}
