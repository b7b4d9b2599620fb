src_libkula_a_SOURCES += \
	src/object/cells.h \
	src/object/checksum.c \
	src/object/checksum.h \
	src/object/codec.c \
	src/object/codec.h \
	src/object/cold_head.h \
	src/object/dictionary.c \
	src/object/dictionary.h \
	src/object/heap.c \
	src/object/heap.h \
	src/object/heap_check.c \
	src/object/heap_state.h \
	src/object/limits.h \
	src/object/mapped_heap.c \
	src/object/mapped_heap.h \
	src/object/object.c \
	src/object/object.h \
	src/object/pins.c \
	src/object/pins.h \
	src/object/record.c \
	src/object/record.h \
	src/object/siblings.c \
	src/object/siblings.h \
	src/object/value_type.h
