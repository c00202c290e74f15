// faults.js: the faults of one host. None of them touches the clients' traffic.
'use strict';

/** @typedef {(cluster: import('./cluster').FaultyCluster, host: number) => unknown} Action */
/** @typedef {{title: string, apply: Action, heal: Action}} Fault */

const CLUSTER_PORTS = 'tcp dport 7339-7399';

// Links as [sender, receiver].
const incoming = (host, peers) => peers.map(peer => [peer, host]);
const allLinks = (host, peers) => peers.flatMap(peer => [[peer, host], [host, peer]]);
const oneLink = (host, [next]) => allLinks(host, [next]);

/**
 * The receiver applies the rule, because a sender's TCP would learn of a drop at once.
 * @param {string} title
 * @param {(host: number, peers: number[]) => number[][]} links
 * @param {string} rule For nftables.
 * @returns {Fault}
 */
function firewall(title, links, rule) {
  const onLinks = script => (cluster, host) => Promise.all(links(host, cluster.peers(host))
    .map(([sender, receiver]) => cluster.nft(receiver, script(`table ip from${sender}`, cluster.address(sender)))));
  return {
    title,
    apply: onLinks((table, sender) => `${table} { chain input { type filter hook input priority 0; ip saddr ${sender} ${rule}; }; }`),
    heal: onLinks(table => `delete ${table}`),
  };
}

/** @type {Record<string, Fault>} */
const FAULTS = {
  kill: {
    title: 'All processes are killed',
    apply: (cluster, host) => cluster.kill(host),
    heal: (cluster, host) => cluster.ask(host, 'up'),
  },
  drop: firewall('Incoming connections are dropped', incoming, `${CLUSTER_PORTS} drop`),
  refuse: firewall('Incoming connections are refused', incoming, `${CLUSTER_PORTS} reject with tcp reset`),
  'drop-new': firewall('Only new connections are dropped', incoming, `${CLUSTER_PORTS} tcp flags & (syn | ack) == syn drop`),
  link: firewall('One link is cut', oneLink, 'drop'),
  loss: firewall('30 % of the packets are lost', allLinks, 'numgen random mod 100 < 30 drop'),
  'disk-hang': {
    title: 'The disk hangs',
    apply: (cluster, host) => cluster.disks.get(host).freeze(),
    heal: (cluster, host) => cluster.disks.get(host).heal(),
  },
  'disk-slow': {
    title: 'The disk is a hundred times slower',
    apply: (cluster, host) => cluster.disks.get(host).throttle(cluster.pids(host)),
    heal: (cluster, host) => cluster.disks.get(host).heal(),
  },
};

module.exports = { FAULTS };
