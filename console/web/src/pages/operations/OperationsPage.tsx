// Long work in the cluster, and how far it is.
import { Builds } from '@/pages/data/Builds';
import { Columns, Page } from '@/parts/Page';
import { Backups } from './Backups';
import { Records } from './Records';
import { Repairs } from './Repairs';
import { Upgrade } from './Upgrade';

export function OperationsPage() {
  return (
    <Page title="Operations">
      <Records />
      <Columns>
        <Backups />
        <Records backups />
      </Columns>
      <Columns>
        <Repairs />
        <Builds />
      </Columns>
      <Upgrade />
    </Page>
  );
}
