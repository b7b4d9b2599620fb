src_libkula_a_SOURCES += \
	src/replica/replica.c \
	src/replica/replica.h

src_libkula_a_SOURCES += \
	src/replica/set/byte_queue.c \
	src/replica/set/byte_queue.h \
	src/replica/set/channel.c \
	src/replica/set/channel.h \
	src/replica/set/commit.c \
	src/replica/set/copy.c \
	src/replica/set/election.c \
	src/replica/set/follow.c \
	src/replica/set/fork.c \
	src/replica/set/message.c \
	src/replica/set/message.h \
	src/replica/set/peers.c \
	src/replica/set/read.c \
	src/replica/set/sessions.c \
	src/replica/set/sessions.h \
	src/replica/set/set.c \
	src/replica/set/set.h \
	src/replica/set/state.h \
	src/replica/set/stream.c \
	src/replica/set/table.c \
	src/replica/set/table.h
EXTRA_DIST += src/replica/set/README
