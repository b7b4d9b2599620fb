src_libkula_a_SOURCES += \
	src/pubsub/chain.h \
	src/pubsub/feed.c \
	src/pubsub/feed.h \
	src/pubsub/hash_index.c \
	src/pubsub/hash_index.h \
	src/pubsub/hub.c \
	src/pubsub/hub.h \
	src/pubsub/hub_peers.c \
	src/pubsub/hub_route.c \
	src/pubsub/hub_state.h \
	src/pubsub/hub_types.h \
	src/pubsub/item.c \
	src/pubsub/item.h \
	src/pubsub/timer_heap.c \
	src/pubsub/timer_heap.h \
	src/pubsub/topics.c \
	src/pubsub/topics.h \
	src/pubsub/waiters.c \
	src/pubsub/waiters.h
EXTRA_DIST += src/pubsub/README
