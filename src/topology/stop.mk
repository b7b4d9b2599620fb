src_libkula_a_SOURCES += src/node/feature.c src/node/feature.h \
	src/node/safe_to_stop.c src/node/stop.c src/replica/resign.h
src_kula_server_LDFLAGS += -Wl,-u,control_safetostop
