#!/usr/bin/env bash
# A sanitized test must fail on a fault in an arena or on a pooled stack, which malloc knows nothing of.
#   memory_faults.sh PROGRAM
set -euo pipefail
sanitized=$(dirname "$0")/../../support/sanitized
"$sanitized" "$1" none
for fault in padding overflow underflow empty large rewind rewind_chunks reset fiber_stack fiber_local comparison; do
  case $fault in
    comparison) report=invalid-pointer-pair ;;
    fiber_local) report=stack-use-after-return ;;
    *) report=use-after-poison ;;
  esac
  if output=$("$sanitized" "$1" $fault 2>&1) || [[ $output != *"AddressSanitizer: $report"* ]]; then
    echo "FAILED: $fault was not reported as $report: $output"
    exit 1
  fi
done
