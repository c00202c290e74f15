// The recommended rules of ESLint and typescript-eslint. tools/lint chooses the files.
import js from '@eslint/js';
import globals from 'globals';
import typescript from 'typescript-eslint';

export default [
  js.configs.recommended,
  { files: ['**/*.{js,cjs,mjs}'], languageOptions: { globals: globals.node } },
  // Node programs without an extension.
  { files: ['**/+([^.])'], languageOptions: { globals: globals.node } },
  // The console's pages, and the functions that its tests evaluate in them.
  { files: ['console/web/src/**', 'tests/clients/console/**'], languageOptions: { globals: globals.browser } },
  ...typescript.configs.recommended.map(config => ({ ...config, files: ['**/*.{ts,tsx}'] })),
];
