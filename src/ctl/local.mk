if HAVE_HIREDIS
bin_PROGRAMS += src/kula-ctl
src_kula_ctl_SOURCES = \
	src/ctl/backup.c \
	src/ctl/backup.h \
	src/ctl/backup_cut.c \
	src/ctl/backup_cut.h \
	src/ctl/change.c \
	src/ctl/colocate.c \
	src/ctl/compare.c \
	src/ctl/config.c \
	src/ctl/config.h \
	src/ctl/config_change.c \
	src/ctl/copier.c \
	src/ctl/copier.h \
	src/ctl/ctl.c \
	src/ctl/ctl.h \
	src/ctl/cut_over.c \
	src/ctl/cut_over.h \
	src/ctl/demo.c \
	src/ctl/demo_traffic.c \
	src/ctl/demo_traffic.h \
	src/ctl/differ.c \
	src/ctl/differ.h \
	src/ctl/digest.c \
	src/ctl/digest.h \
	src/ctl/disk.c \
	src/ctl/events.c \
	src/ctl/events.h \
	src/ctl/export.c \
	src/ctl/export.h \
	src/ctl/failure.c \
	src/ctl/failure.h \
	src/ctl/fetch.c \
	src/ctl/fetch.h \
	src/ctl/follow.c \
	src/ctl/frame_file.c \
	src/ctl/frame_file.h \
	src/ctl/gather.c \
	src/ctl/gather.h \
	src/ctl/import.c \
	src/ctl/import.h \
	src/ctl/jobs.c \
	src/ctl/json.c \
	src/ctl/json.h \
	src/ctl/key_list.c \
	src/ctl/key_list.h \
	src/ctl/libraries.c \
	src/ctl/libraries.h \
	src/ctl/loader.c \
	src/ctl/loader.h \
	src/ctl/log_check.c \
	src/ctl/maintenance.c \
	src/ctl/memory.c \
	src/ctl/meter.c \
	src/ctl/meter.h \
	src/ctl/name_log.c \
	src/ctl/name_log.h \
	src/ctl/nodes.c \
	src/ctl/notify_setting.c \
	src/ctl/notify_setting.h \
	src/ctl/options.c \
	src/ctl/peer.c \
	src/ctl/peer.h \
	src/ctl/pipeline.c \
	src/ctl/pipeline.h \
	src/ctl/prefixes.c \
	src/ctl/progress.c \
	src/ctl/progress.h \
	src/ctl/psync.c \
	src/ctl/psync.h \
	src/ctl/ready.c \
	src/ctl/recopy.c \
	src/ctl/recopy.h \
	src/ctl/replay.c \
	src/ctl/replay.h \
	src/ctl/restore.c \
	src/ctl/ring.c \
	src/ctl/scan_import.c \
	src/ctl/segment.c \
	src/ctl/segment.h \
	src/ctl/source.c \
	src/ctl/source.h \
	src/ctl/source_read.c \
	src/ctl/source_read.h \
	src/ctl/spool.c \
	src/ctl/spool.h \
	src/ctl/status.c \
	src/ctl/status.h \
	src/ctl/status_dc.c \
	src/ctl/status_dc.h \
	src/ctl/status_findings.c \
	src/ctl/status_findings.h \
	src/ctl/subscription.c \
	src/ctl/subscription.h \
	src/ctl/table.c \
	src/ctl/table.h \
	src/ctl/tally.c \
	src/ctl/tally.h \
	src/ctl/top.c \
	src/ctl/tunnel.c \
	src/ctl/tunnel.h \
	src/ctl/upgrade_prepare.c \
	src/ctl/upgrade_prepare.h \
	src/ctl/value.c \
	src/ctl/value.h \
	src/ctl/wait.c \
	src/ctl/wait.h
src_kula_ctl_CPPFLAGS = $(AM_CPPFLAGS) $(HIREDIS_CFLAGS)
thread-programs check-sanitize: src/kula-ctl
src_kula_ctl_LDADD = src/libkulaos.a src/libkula.a \
	$(HIREDIS_LIBS) $(LZF_LIBS) $(JEMALLOC_LIBS) $(SSL_LIBS) $(CRYPTO_LIBS) \
	$(JSON_LIBS) $(LZ4_LIBS) -lm
endif
dist_man_MANS += utils/kula-ctl.1
EXTRA_DIST += utils/kula-ctl.bash-completion
