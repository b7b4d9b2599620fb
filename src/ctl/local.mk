if HAVE_HIREDIS
bin_PROGRAMS += src/kula-ctl
src_kula_ctl_SOURCES = \
	src/ctl/change.c \
	src/ctl/config.c \
	src/ctl/config.h \
	src/ctl/config_change.c \
	src/ctl/ctl.c \
	src/ctl/ctl.h \
	src/ctl/demo.c \
	src/ctl/demo_traffic.c \
	src/ctl/demo_traffic.h \
	src/ctl/disk.c \
	src/ctl/events.c \
	src/ctl/events.h \
	src/ctl/gather.c \
	src/ctl/gather.h \
	src/ctl/jobs.c \
	src/ctl/json.c \
	src/ctl/json.h \
	src/ctl/log_check.c \
	src/ctl/maintenance.c \
	src/ctl/nodes.c \
	src/ctl/options.c \
	src/ctl/peer.c \
	src/ctl/peer.h \
	src/ctl/prefixes.c \
	src/ctl/progress.c \
	src/ctl/progress.h \
	src/ctl/ring.c \
	src/ctl/segment.c \
	src/ctl/segment.h \
	src/ctl/status.c \
	src/ctl/table.c \
	src/ctl/table.h \
	src/ctl/value.c \
	src/ctl/value.h \
	src/ctl/wait.c \
	src/ctl/wait.h
src_kula_ctl_CPPFLAGS = $(AM_CPPFLAGS) $(HIREDIS_CFLAGS)
thread-programs check-sanitize: src/kula-ctl
src_kula_ctl_LDADD = src/libkulaos.a src/libkula.a \
	$(HIREDIS_LIBS) $(JEMALLOC_LIBS) -lm
endif
dist_man_MANS += utils/kula-ctl.1
EXTRA_DIST += utils/kula-ctl.bash-completion
