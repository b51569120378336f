#!/bin/sh
setsid curl -s --noproxy '*' -XPOST -d '{}' 127.0.0.1:8008/restart >>bg.log 2>&1 </dev/null &
