bin_PROGRAMS += src/kula-ctl
nodist_src_kula_ctl_SOURCES = src/ctl/manual_lines.c src/ctl/setup/scripts.c
$(ctl_OBJECTS): AM_CPPFLAGS += $(HIREDIS_CFLAGS)
src_kula_ctl_DEPENDENCIES = $(ctl_OBJECTS) $(noinst_LIBRARIES)
thread-programs check-sanitize: src/kula-ctl
src_kula_ctl_LDADD = $(ctl_OBJECTS) src/libkulaos.a src/libkula.a \
	$(HIREDIS_LIBS) $(LZF_LIBS) $(JEMALLOC_LIBS) $(SSL_LIBS) $(CRYPTO_LIBS) \
	$(JSON_LIBS) $(LZ4_LIBS) $(ZSTD_LIBS) -lm
dist_man_MANS += utils/kula-ctl.1
CLEANFILES += src/ctl/manual_lines.c src/ctl/setup/scripts.c

src/ctl/manual_lines.c: $(top_srcdir)/utils/kula-ctl.1
	$(AM_V_GEN)$(MKDIR_P) src/ctl && { \
	    echo '#include "ctl/manual.h"' && \
	    echo 'const char *const manual_lines[] = {' && \
	    sed -e 's/\\-/-/g' -e 's/\\f[BIPR]//g' -e "s/\\\\(aq/'/g" \
	        -e 's/[\\"?]/\\&/g' -e 's/.*/"&",/' $(top_srcdir)/utils/kula-ctl.1 && \
	    echo 'NULL};'; } >$@.new && mv $@.new $@

ctl_scripts = $(sort $(wildcard $(top_srcdir)/src/ctl/setup/*.sh))
src/ctl/setup/scripts.c: $(ctl_scripts)
	$(AM_V_GEN)$(MKDIR_P) src/ctl/setup && { \
	    echo '#include "ctl/setup/scripts.h"' && \
	    for file in $(ctl_scripts); do \
	        echo "const char script_$$(basename $$file .sh)[] = {" && \
	        sed '/^ *#/d' $$file | od -An -v -tu1 | sed 's/[0-9][0-9]*/&,/g' && \
	        echo '0};'; \
	    done; } >$@.new && mv $@.new $@
