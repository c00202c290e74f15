# shellcheck shell=bash disable=SC2154
# Sourced by data.sh, whose cluster it uses. `job submit` warns if a machine cannot start the job's binary, and still succeeds.

# submits 'PATTERN' 'KEYS': the job is taken, and the pattern matches all that the command prints.
submits() {
  local text
  echo "{ name: trial, $2 }" >"$dir/trial.yaml"
  text=$("$strata" job submit "$dir/trial.yaml" 2>&1 >"$dir/stdout") || fail "job submit with $2: exit code $?: $text"
  [[ $text =~ ^$1$ && ! -s $dir/stdout ]] || fail "job submit with $2 does not print \"$1\": $text"
  shows trial job list
  "$strata" job kill trial --yes || fail "job kill"
}
warning='strata: warning: task trial/0 cannot run on machine m1: start the binary:'
printf '#!/bin/sh\nexec sleep 600\n' >"$dir/sleeper"
submits "$warning /.*/no_such_binary: No such file or directory.The job is submitted.*" 'command: no_such_binary'
submits "$warning /.*/absent: No such file or directory.*" "command: $dir/absent, tasks: every-machine"
submits "$warning /.*/sleeper: Permission denied.*" "command: $dir/sleeper"
chmod +x "$dir/sleeper"
submits '' "command: $dir/sleeper"
submits '' 'command: compactor'
submits '' 'command: compactor, resources: { cpu: 640 }' # which no machine has
