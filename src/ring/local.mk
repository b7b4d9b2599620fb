src_libkula_a_SOURCES += \
	src/ring/circle.c \
	src/ring/circle.h \
	src/ring/crc16.h \
	src/ring/key_rules.c \
	src/ring/key_rules.h \
	src/ring/majority.c \
	src/ring/majority.h \
	src/ring/map.c \
	src/ring/map.h \
	src/ring/pick.c \
	src/ring/placement.c \
	src/ring/placement.h \
	src/ring/primaries.c \
	src/ring/primaries.h \
	src/ring/replicas.c \
	src/ring/set_codec.c \
	src/ring/set_table.c \
	src/ring/set_table.h \
	src/ring/sets.c \
	src/ring/sets.h \
	src/ring/slot.c \
	src/ring/slot.h
