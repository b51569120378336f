<cib validate-with="pacemaker-3.7" admin_epoch="0" epoch="1" num_updates="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="stonith-enabled" name="stonith-enabled" value="true"/>
        <nvpair id="priority-fencing-delay" name="priority-fencing-delay" value="@FENCING_DELAY@"/>
        <!-- A new cluster waits this long before it elects its first controller. -->
        <nvpair id="dc-deadtime" name="dc-deadtime" value="5s"/>
      </cluster_property_set>
    </crm_config>
    <nodes/>
    <resources>
      <primitive id="power" class="stonith" type="fence_lab">
        <instance_attributes id="power-parameters">
          <nvpair id="power-hosts" name="pcmk_host_list" value="@NODE_NAMES@"/>
        </instance_attributes>
      </primitive>
      <clone id="postgres-clone">
        <meta_attributes id="postgres-clone-meta">
          <nvpair id="postgres-promotable" name="promotable" value="true"/>
          <nvpair id="postgres-notify" name="notify" value="true"/>
        </meta_attributes>
        <primitive id="postgres" class="ocf" provider="heartbeat" type="pgsqlms">
          <meta_attributes id="postgres-meta">
            <!-- Pacemaker adds 1 for the promoted instance, so priority-fencing-delay protects the primary. -->
            <nvpair id="postgres-priority" name="priority" value="1"/>
          </meta_attributes>
          <instance_attributes id="postgres-parameters">
            <nvpair id="postgres-bindir" name="bindir" value="/usr/lib/postgresql/15/bin"/>
            <nvpair id="postgres-pgdata" name="pgdata" value="/etc/postgresql/15/main"/>
            <nvpair id="postgres-datadir" name="datadir" value="/var/lib/postgresql/15/main"/>
            <nvpair id="postgres-pghost" name="pghost" value="/var/run/postgresql"/>
          </instance_attributes>
          <operations>
            <op id="postgres-start" name="start" interval="0" timeout="60s"/>
            <op id="postgres-stop" name="stop" interval="0" timeout="60s"/>
            <op id="postgres-promote" name="promote" interval="0" timeout="60s"/>
            <op id="postgres-demote" name="demote" interval="0" timeout="60s"/>
            <op id="postgres-notification" name="notify" interval="0" timeout="60s"/>
            <!-- A standby that has joined can be promoted only after this monitor has given it a score. -->
            <op id="postgres-monitor-primary" name="monitor" role="Promoted" interval="5s" timeout="30s"/>
            <op id="postgres-monitor-standby" name="monitor" role="Unpromoted" interval="16s" timeout="30s"/>
          </operations>
        </primitive>
      </clone>
      <primitive id="address" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="address-parameters">
          <nvpair id="address-ip" name="ip" value="@VIRTUAL_ADDRESS@"/>
          <nvpair id="address-netmask" name="cidr_netmask" value="24"/>
        </instance_attributes>
        <operations>
          <op id="address-monitor" name="monitor" interval="10s" timeout="30s"/>
        </operations>
      </primitive>
    </resources>
    <constraints>
      <rsc_colocation id="address-with-primary" rsc="address" with-rsc="postgres-clone" with-rsc-role="Promoted" score="INFINITY"/>
      <rsc_order id="promote-then-address" first="postgres-clone" first-action="promote" then="address" then-action="start" symmetrical="false"/>
      <!-- The standbys receive the primary's last writes through the address, so it goes last. -->
      <rsc_order id="demote-then-address" first="postgres-clone" first-action="demote" then="address" then-action="stop" symmetrical="false"/>
    </constraints>
    <rsc_defaults>
      <meta_attributes id="resource-defaults">
        <nvpair id="resource-stickiness" name="resource-stickiness" value="10"/>
        <nvpair id="migration-threshold" name="migration-threshold" value="5"/>
        <!-- The failures of many tests in a row must not add up to a ban. -->
        <nvpair id="failure-timeout" name="failure-timeout" value="60s"/>
      </meta_attributes>
    </rsc_defaults>
  </configuration>
  <status/>
</cib>
