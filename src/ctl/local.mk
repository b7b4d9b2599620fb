if HAVE_HIREDIS
bin_PROGRAMS += src/kula-ctl
src_kula_ctl_SOURCES = \
	src/ctl/backup/backup.c \
	src/ctl/backup/backup.h \
	src/ctl/backup/backup_cut.c \
	src/ctl/backup/backup_cut.h \
	src/ctl/migrate/carry_over.c \
	src/ctl/migrate/carry_over.h \
	src/ctl/change.c \
	src/ctl/clients.c \
	src/ctl/colocate.c \
	src/ctl/migrate/compare.c \
	src/ctl/config.c \
	src/ctl/config.h \
	src/ctl/config_change.c \
	src/ctl/migrate/copier.c \
	src/ctl/migrate/copier.h \
	src/ctl/ctl.c \
	src/ctl/ctl.h \
	src/ctl/migrate/cut_over.c \
	src/ctl/migrate/cut_over.h \
	src/ctl/demo.c \
	src/ctl/demo_traffic.c \
	src/ctl/demo_traffic.h \
	src/ctl/migrate/differ.c \
	src/ctl/migrate/differ.h \
	src/ctl/migrate/digest.c \
	src/ctl/migrate/digest.h \
	src/ctl/migrate/directives.c \
	src/ctl/migrate/directives.h \
	src/ctl/disk.c \
	src/ctl/migrate/edit.c \
	src/ctl/migrate/edit.h \
	src/ctl/events.c \
	src/ctl/events.h \
	src/ctl/migrate/export.c \
	src/ctl/migrate/export.h \
	src/ctl/migrate/failure.c \
	src/ctl/migrate/failure.h \
	src/ctl/migrate/fetch.c \
	src/ctl/migrate/fetch.h \
	src/ctl/migrate/follow.c \
	src/ctl/backup/frame_file.c \
	src/ctl/backup/frame_file.h \
	src/ctl/gather.c \
	src/ctl/gather.h \
	src/ctl/migrate/import.c \
	src/ctl/migrate/import.h \
	src/ctl/jobs.c \
	src/ctl/json.c \
	src/ctl/json.h \
	src/ctl/migrate/key_list.c \
	src/ctl/migrate/key_list.h \
	src/ctl/latency.c \
	src/ctl/migrate/libraries.c \
	src/ctl/migrate/libraries.h \
	src/ctl/migrate/list_diff.c \
	src/ctl/migrate/list_diff.h \
	src/ctl/migrate/loader.c \
	src/ctl/migrate/loader.h \
	src/ctl/log_check.c \
	src/ctl/maintenance.c \
	src/ctl/manual.c \
	src/ctl/manual.h \
	src/ctl/memory.c \
	src/ctl/migrate/meter.c \
	src/ctl/migrate/meter.h \
	src/ctl/migrate/name_log.c \
	src/ctl/migrate/name_log.h \
	src/ctl/nodes.c \
	src/ctl/migrate/notify_setting.c \
	src/ctl/migrate/notify_setting.h \
	src/ctl/options.c \
	src/ctl/migrate/patch.c \
	src/ctl/migrate/patch.h \
	src/ctl/peer.c \
	src/ctl/peer.h \
	src/ctl/migrate/pipeline.c \
	src/ctl/migrate/pipeline.h \
	src/ctl/prefixes.c \
	src/ctl/progress.c \
	src/ctl/progress.h \
	src/ctl/migrate/psync.c \
	src/ctl/migrate/psync.h \
	src/ctl/ranking.c \
	src/ctl/ranking.h \
	src/ctl/ready.c \
	src/ctl/migrate/recopy.c \
	src/ctl/migrate/recopy.h \
	src/ctl/backup/relay.c \
	src/ctl/backup/relay.h \
	src/ctl/migrate/replay.c \
	src/ctl/migrate/replay.h \
	src/ctl/backup/restore.c \
	src/ctl/backup/restore_rules.c \
	src/ctl/backup/restore_rules.h \
	src/ctl/ring.c \
	src/ctl/migrate/scan_import.c \
	src/ctl/segment.c \
	src/ctl/segment.h \
	src/ctl/migrate/sentinels.c \
	src/ctl/migrate/sentinels.h \
	src/ctl/migrate/shadow.c \
	src/ctl/migrate/shadow.h \
	src/ctl/slowlog.c \
	src/ctl/migrate/source.c \
	src/ctl/migrate/source.h \
	src/ctl/migrate/source_read.c \
	src/ctl/migrate/source_read.h \
	src/ctl/migrate/spool.c \
	src/ctl/migrate/spool.h \
	src/ctl/status/status.c \
	src/ctl/status/status.h \
	src/ctl/status/status_dc.c \
	src/ctl/status/status_dc.h \
	src/ctl/status/status_findings.c \
	src/ctl/status/status_findings.h \
	src/ctl/status/status_settings.c \
	src/ctl/status/status_settings.h \
	src/ctl/status/status_vitals.c \
	src/ctl/status/status_vitals.h \
	src/ctl/migrate/subscription.c \
	src/ctl/migrate/subscription.h \
	src/ctl/backup/sync.c \
	src/ctl/backup/sync.h \
	src/ctl/table.c \
	src/ctl/table.h \
	src/ctl/migrate/tally.c \
	src/ctl/migrate/tally.h \
	src/ctl/top.c \
	src/ctl/tunnel.c \
	src/ctl/tunnel.h \
	src/ctl/upgrade_prepare.c \
	src/ctl/upgrade_prepare.h \
	src/ctl/migrate/user_rules.c \
	src/ctl/migrate/user_rules.h \
	src/ctl/value.c \
	src/ctl/value.h \
	src/ctl/waits.c \
	src/ctl/waits.h \
	src/ctl/wait.c \
	src/ctl/wait.h
nodist_src_kula_ctl_SOURCES = src/ctl/manual_lines.c
src_kula_ctl_CPPFLAGS = $(AM_CPPFLAGS) $(HIREDIS_CFLAGS)
thread-programs check-sanitize: src/kula-ctl
src_kula_ctl_LDADD = src/libkulaos.a src/libkula.a \
	$(HIREDIS_LIBS) $(LZF_LIBS) $(JEMALLOC_LIBS) $(SSL_LIBS) $(CRYPTO_LIBS) \
	$(JSON_LIBS) $(LZ4_LIBS) $(ZSTD_LIBS) -lm
endif
dist_man_MANS += utils/kula-ctl.1
EXTRA_DIST += utils/kula-ctl.bash-completion
CLEANFILES += src/ctl/manual_lines.c

src/ctl/manual_lines.c: $(top_srcdir)/utils/kula-ctl.1
	$(AM_V_GEN)$(MKDIR_P) src/ctl && { \
	    echo '#include "ctl/manual.h"' && \
	    echo 'const char *const manual_lines[] = {' && \
	    sed -e 's/\\-/-/g' -e 's/\\f[BIPR]//g' -e "s/\\\\(aq/'/g" \
	        -e 's/[\\"?]/\\&/g' -e 's/.*/"&",/' $(top_srcdir)/utils/kula-ctl.1 && \
	    echo 'NULL};'; } >$@.new && mv $@.new $@
