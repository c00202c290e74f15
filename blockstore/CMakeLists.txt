# blockstore: append-only files in replicated blocks. See README.md.
strata_part(client PUBLIC_DEPS chassis proto_strata_blockstore DEPS PkgConfig::ISAL)
strata_part(journal PUBLIC_DEPS chassis proto_strata_blockstore)
strata_part(server PUBLIC_DEPS blockstore_journal blockstore_client)
strata_part(state PUBLIC_DEPS chassis proto_strata_blockstore)
strata_part(master PUBLIC_DEPS consensus blockstore_state blockstore_client)
strata_whole(blockstore_core blockstore_server blockstore_master)
strata_daemon(blockmaster SOURCES src/master/main_blockmaster.c DEPS blockstore_master)
strata_daemon(blockserver SOURCES src/server/main_blockserver.c DEPS blockstore_server)
