src_libkula_a_SOURCES += \
	src/repair/answer.c \
	src/repair/answer.h \
	src/repair/compare.c \
	src/repair/compare.h \
	src/repair/digests.c \
	src/repair/digests.h \
	src/repair/held.c \
	src/repair/held.h \
	src/repair/hints.c \
	src/repair/hints.h \
	src/repair/keeper.c \
	src/repair/keeper.h \
	src/repair/pull.c \
	src/repair/pull.h \
	src/repair/pull_keys.c \
	src/repair/pull_keys.h \
	src/repair/pull_serve.c \
	src/repair/pull_serve.h \
	src/repair/pull_snapshot.c \
	src/repair/pull_snapshot.h \
	src/repair/pull_state.c \
	src/repair/pull_state.h \
	src/repair/range.c \
	src/repair/range.h \
	src/repair/round.c \
	src/repair/round.h \
	src/repair/scrub.c \
	src/repair/scrub.h \
	src/repair/slot_locks.c \
	src/repair/slot_locks.h \
	src/repair/state.h \
	src/repair/stub_sync.c \
	src/repair/stub_sync.h \
	src/repair/transfer.c \
	src/repair/transfer.h

src_libkula_a_SOURCES += \
	src/repair/oneway/apply.c \
	src/repair/oneway/apply.h \
	src/repair/oneway/changes.c \
	src/repair/oneway/changes.h \
	src/repair/oneway/oneway.c \
	src/repair/oneway/oneway.h \
	src/repair/oneway/protocol.c \
	src/repair/oneway/protocol.h \
	src/repair/oneway/sink.c \
	src/repair/oneway/sink.h \
	src/repair/oneway/source.c \
	src/repair/oneway/source.h \
	src/repair/oneway/staging.c \
	src/repair/oneway/staging.h
EXTRA_DIST += src/repair/oneway/README
