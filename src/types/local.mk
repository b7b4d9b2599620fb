src_libkula_a_SOURCES += \
	src/types/backlog.c \
	src/types/backlog.h \
	src/types/byte_string.c \
	src/types/change_set.c \
	src/types/change_set.h \
	src/types/collection.c \
	src/types/collection.h \
	src/types/hash.c \
	src/types/hll.c \
	src/types/hll.h \
	src/types/image.c \
	src/types/image.h \
	src/types/layout.c \
	src/types/layout.h \
	src/types/leaf.c \
	src/types/leaf.h \
	src/types/operation.c \
	src/types/operation.h \
	src/types/overlay.c \
	src/types/overlay.h \
	src/types/pool.c \
	src/types/pool.h \
	src/types/sequence.c \
	src/types/sorted_set.c \
	src/types/tree.c \
	src/types/tree.h \
	src/types/type_ops.h
