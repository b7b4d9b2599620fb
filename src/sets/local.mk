src_libkula_a_SOURCES += \
	src/sets/access.c \
	src/sets/access.h \
	src/sets/directory.c \
	src/sets/directory.h \
	src/sets/durable.c \
	src/sets/durable.h \
	src/sets/forks.c \
	src/sets/forks.h \
	src/sets/guard.c \
	src/sets/guard.h \
	src/sets/handoff.c \
	src/sets/handoff.h \
	src/sets/handover.c \
	src/sets/handover.h \
	src/sets/lag.c \
	src/sets/lag.h \
	src/sets/local_set.c \
	src/sets/local_set.h \
	src/sets/recovered.c \
	src/sets/recovered.h \
	src/sets/repairs.c \
	src/sets/repairs.h \
	src/sets/scrub.c \
	src/sets/scrub.h \
	src/sets/sets.c \
	src/sets/sets.h \
	src/sets/sloppy.c \
	src/sets/sloppy.h \
	src/sets/state.h \
	src/sets/storage.c \
	src/sets/storage.h \
	src/sets/summary.c \
	src/sets/summary.h \
	src/sets/upkeep.c \
	src/sets/upkeep.h
EXTRA_DIST += src/sets/README
