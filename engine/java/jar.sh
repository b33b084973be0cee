#!/bin/sh
# jar.sh: build a jar of the Java package with the tools of a JDK. meson.build calls it.
#
#     jar.sh classes JDK VERSION JAR HEADER LIBRARY    also writes the header for native.c
#     jar.sh sources JDK VERSION JAR
#     jar.sh javadoc JDK VERSION JAR
#
# LIBRARY is the path at which the installed jar finds libthole-jni.
set -eu
kind=$1 tools=$2/bin version=$3 jar=$4
sources=$(dirname "$0")/src
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
content=$scratch/content
quick=-J-XX:TieredStopAtLevel=1 # The tools end before their best compiler would pay off.

case $kind in
classes)
    "$tools/javac" "$quick" --release 17 -encoding UTF-8 -g --module-version "$version" \
        -d "$content" -h "$scratch" "$sources"/*.java "$sources"/thole/*.java
    cp "$scratch/thole_Native.h" "$5"
    printf %s "$6" >"$content/thole/installed-library"
    mkdir -p "$content/META-INF/maven/thole/thole"
    sed "s/@VERSION@/$version/" "$sources/../pom.xml.in" \
        >"$content/META-INF/maven/thole/thole/pom.xml"
    ;;
sources)
    content=$sources
    ;;
javadoc)
    "$tools/javadoc" "$quick" -quiet -notimestamp -encoding UTF-8 -d "$content" \
        "$sources"/thole/*.java
    ;;
esac
"$tools/jar" "$quick" --create --file "$jar" -C "$content" .
