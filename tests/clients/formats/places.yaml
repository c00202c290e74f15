indexes:
- kind: Place
  properties:
  - name: at
    vectorConfig: {dimension: 3, flat: {}}
