#!/bin/sh
sed -i '1a "tags":{"nofailover":true},' patroni.yml; curl -s --noproxy '*' -XPOST 127.0.0.1:8008/reload
