#!/bin/sh
# The fence agent. Pacemaker writes its parameters to standard input, as lines of NAME=VALUE.
set -eu

metadata() {
    cat << END
<?xml version="1.0"?>
<resource-agent name="fence_lab" shortdesc="The power switch of netsplit's hosts">
  <longdesc>Switches a host of "netsplit lab hosts" off and on.</longdesc>
  <parameters>
    <parameter name="action"><content type="string" default="reboot"/></parameter>
    <parameter name="plug"><content type="string"/></parameter>
  </parameters>
  <actions>
    <action name="on"/>
    <action name="off"/>
    <action name="reboot"/>
    <action name="monitor"/>
    <action name="metadata"/>
  </actions>
</resource-agent>
END
}

action=reboot host=
while IFS='=' read -r name value; do
    case $name in
        action) action=$value ;;
        plug | port) host=$value ;;
    esac
done

case $action in
    on | off | reboot) power "$action" "$host" ;;
    monitor) power status > /dev/null ;;
    metadata) metadata ;;
    *)
        echo "fence_lab: there is no action '$action'" >&2
        exit 1
        ;;
esac
