# Hosts on one computer: network namespaces on a bridge. Sourced by scripts that set strata (the program) and dir (a new folder).
# Host N has the address $net.N and the cell's folder $dir/hN. This computer is on their network too, and is no machine of the cell.
space=st$$x net=10.$((100 + $$ / 250 % 100)).$(($$ % 250)) hosts=0
export XDG_CONFIG_HOME=$dir/config METADATA_SERVER_DETECTION=none
unset STRATA_DIR DATASTORE_EMULATOR_HOST BIGTABLE_EMULATOR_HOST

# hosts_make COUNT. Fails where network namespaces are not permitted.
hosts_make() {
  local i
  ip link add "${space}b" type bridge 2>/dev/null || return 1
  hosts=$1
  ip addr add "$net.254/24" dev "${space}b" && ip link set "${space}b" address 02:00:00:00:00:01 up
  for i in $(seq "$hosts"); do
    ip netns add "$space$i" && ip link add "$space$i" type veth peer name eth0 netns "$space$i" || return 1
    ip link set "$space$i" master "${space}b" up && ip -n "$space$i" addr add "$net.$i/24" dev eth0
    ip -n "$space$i" link set eth0 up && ip -n "$space$i" link set lo up
  done
  # Host 2 may bind any address, as is usual beside keepalived.
  [ "$hosts" = 1 ] || on 2 sh -c 'echo 1 | tee /proc/sys/net/ipv?/ip_nonlocal_bind' >/dev/null
}

# hosts_add_ipv6: host N also gets the address $net6::N.
hosts_add_ipv6() {
  local i
  net6=$(printf 'fd57:%x:%x' $((1 + $$ / 60000)) $((1 + $$ % 60000)))
  ip addr add "$net6::fe/64" dev "${space}b" nodad || return
  for i in $(seq "$hosts"); do ip -n "$space$i" addr add "$net6::$i/64" dev eth0 nodad || return; done
}

# on HOST COMMAND…
on() { STRATA_DIR=$dir/h$1 ip netns exec "$space$1" "${@:2}"; }

# host_kill HOST: a power cut.
host_kill() {
  local pids
  while pids=$(ip netns pids "$space$1") && [ -n "$pids" ]; do kill -9 $pids 2>/dev/null || true; done
}
# host_cut HOST, host_mend HOST: its cable. Nobody is told.
host_cut() { ip link set "$space$1" nomaster; }
host_mend() { ip link set "$space$1" master "${space}b"; }

# host_join HOST INVITATION [FLAGS…]: answers what `strata machine token` printed, as machine mHOST.
host_join() { on "$1" "$strata" machine join $(awk '/^strata /{print $4, $5}' <<<"$2") --machine "m$1" --advertise "$net.$1" "${@:3}"; }

hosts_remove() {
  local i
  for i in $(seq "$hosts"); do host_kill "$i"; ip link del "$space$i"; ip netns del "$space$i"; done
  [ "$hosts" = 0 ] || ip link del "${space}b"
}
