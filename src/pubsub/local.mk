src_libkula_a_SOURCES += \
	src/pubsub/chain.h \
	src/pubsub/hash_index.c \
	src/pubsub/hash_index.h \
	src/pubsub/timer_heap.c \
	src/pubsub/timer_heap.h \
	src/pubsub/waiters.c \
	src/pubsub/waiters.h
EXTRA_DIST += src/pubsub/README
