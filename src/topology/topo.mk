src_libkula_a_SOURCES += \
	src/node/topology_command.c \
	src/node/topology_host.c \
	src/node/topology_host.h \
	src/topology/heal.c \
	src/topology/heal.h \
	src/topology/plan.c \
	src/topology/plan.h \
	src/topology/tokens.c \
	src/topology/tokens.h \
	src/topology/topology.c \
	src/topology/topology.h \
	src/topology/vote.c \
	src/topology/vote.h

check_PROGRAMS += tests/fuzz/replay_layout
tests_fuzz_replay_layout_SOURCES = \
	tests/fuzz/fuzz_layout.c \
	tests/fuzz/replay.c \
	tests/support/plain.h
tests_fuzz_replay_layout_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_replay_layout_LDADD = $(PLAIN_LDADD)
EXTRA_DIST += tests/fuzz/corpus/layout
if FUZZ
noinst_PROGRAMS += tests/fuzz/fuzz_layout
tests_fuzz_fuzz_layout_SOURCES = tests/fuzz/fuzz_layout.c
tests_fuzz_fuzz_layout_CPPFLAGS = $(TEST_CPPFLAGS)
tests_fuzz_fuzz_layout_LDADD = $(PLAIN_LDADD)
tests_fuzz_fuzz_layout_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
endif
