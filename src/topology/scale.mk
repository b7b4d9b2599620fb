src_libkula_a_SOURCES += \
	src/node/control.c \
	src/node/control.h \
	src/node/disk_limit.h \
	src/node/scaler.c \
	src/node/scaler.h \
	src/node/events.c \
	src/node/events.h
src_libkulaos_a_SOURCES += src/os/hook.c src/os/hook.h
tests_unit_os_test_os_SOURCES += tests/unit/os/test_hook.c
src_libkula_a_SOURCES += \
	src/topology/autoscale.c \
	src/topology/autoscale.h \
	src/topology/scale_policy.c \
	src/topology/scale_policy.h \
	src/topology/scale_task.c \
	src/topology/scale_task.h

check_PROGRAMS += tests/sim/autoscale
tests_sim_autoscale_SOURCES = tests/sim/autoscale.c
tests_sim_autoscale_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_autoscale_LDADD = $(TEST_LDADD)

check_PROGRAMS += tests/fuzz/replay_scale_task
tests_fuzz_replay_scale_task_SOURCES = \
	tests/fuzz/fuzz_scale_task.c \
	tests/fuzz/replay.c \
	tests/support/plain.h
tests_fuzz_replay_scale_task_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_scale_task_LDADD = $(PLAIN_LDADD)
EXTRA_DIST += tests/fuzz/corpus/scale_task
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_scale_task
tests_fuzz_fuzz_scale_task_SOURCES = tests/fuzz/fuzz_scale_task.c
tests_fuzz_fuzz_scale_task_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_scale_task_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_scale_task_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif

if HAVE_HIREDIS
src_kula_ctl_SOURCES += src/ctl/demo_traffic.c src/ctl/demo_traffic.h
endif
dist_doc_DATA += utils/autoscale-local
