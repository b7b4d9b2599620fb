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
	src/repair/pull_serve.c \
	src/repair/pull_serve.h \
	src/repair/range.c \
	src/repair/range.h \
	src/repair/round.c \
	src/repair/round.h \
	src/repair/scrub.c \
	src/repair/scrub.h \
	src/repair/state.h \
	src/repair/stub_sync.c \
	src/repair/stub_sync.h \
	src/repair/transfer.c \
	src/repair/transfer.h
