//! Each public path that `netsplit-model`, `netsplit-agent` and `netsplit-judge` had in commit `8264a7d8`.
//!
//! Most of them are re-exports now, which `cargo xtask api` does not follow. Never remove a name. Each import has its own
//! block, because modules share names.

#![allow(unused_imports, reason = "the imports are the test")]

const _: () = { use netsplit_model::{at_once, lock}; };
const _: () = { use netsplit_model::accept::{Accept, Any, CountLimit, NoTime, TimeLimit}; };
const _: () = { use netsplit_model::agent::{Ability, ActionOutcome, ActionRequest, Agent, Answer, CheckResult,
    Counted, Discovered, FoundHaproxy, FoundInPod, FoundPatroni, FoundPgbouncer, HostFacts, LinkChange,
    LinkRequest, NamespaceId, Operation, OtherHosts, PatroniChange, PatroniChoice, PatroniRequest, PutBack,
    RefusalReason, Refused, Removed, RepeatedCommand, Request, Reservation, Signal, StopCheck, TO_THE_END,
    Via, Watching}; };
const _: () = { use netsplit_model::causes::{Failure, chain, drawn, full_disk, in_a_line}; };
const _: () = { use netsplit_model::clients::{APP, BESIDE, ClientOrder, ClientPlan, ClientsOrder,
    ClusterIdentity, Counts, DeclaredClient, Does, NEW_CONNECTIONS, OnTimeout, PATIENT, Patience, READER,
    Route, Session, client_in_words}; };
const _: () = { use netsplit_model::clock::{BootInstant, VirtualTime, in_seconds, in_short_seconds,
    in_virtual_time, on_clock_ahead, sleep}; };
const _: () = { use netsplit_model::cluster::{Certificates, Client, EtcdEndpoints, HaproxyConfig,
    HaproxyEndpoints, HaproxyRoute, HaproxySection, HaproxyServer, Healed, Inventory, InventoryError,
    Kubernetes, LabFacts, LocalConnection, LogLocation, Login, Misplaced, Node, Observer, PatroniSetup, Pod,
    PodAddresses, Postgres, Protected, ProtectedError, Server, Setup, SshHost, Store, Target, TargetError,
    Timings, endpoint_address, healing_patience, is_on, is_synchronous, is_truthy, merge, replace_addresses,
    replayed_hosts, without_password}; };
const _: () = { use netsplit_model::cluster::lab_setting::{CONNECT_TIMEOUT, ROUTE, SHUTDOWN_SESSIONS, check,
    is_own, key, value}; };
const _: () = { use netsplit_model::cut::{Backend, BackendChoice, Cut, CutId, CutRehearsal, CutRequest,
    CutStatus, DEFAULT_LEASE, HookKind, HookStatus, InForce, PlannedHooks, RuleStatus, TcFlavour,
    UnsupportedRule}; };
const _: () = { use netsplit_model::cut::random::bytes; };
const _: () = { use netsplit_model::document::{LARGEST_FILE, LONGEST_SPAN, LoadError, MOST_TABLES, NoSpan,
    Problem, Problems, QuotedText, Rejected, Reported, SYNONYMS, Scalar, Span, Table, TextPosition, Value,
    deserialize, did_you_mean, in_a_row, list_of, load, nearest, not_a_file_name, not_a_name, read, text_of,
    text_of_file, time_span, toml_stem, with_quotes}; };
const _: () = { use netsplit_model::events::{Acted, Answered, Applied, CONTAINER_STARTS, Change, Checkpoint,
    ClientRead, ClientReady, ClientWrite, ClockOffset, ClusterMember, ClusterView, CommandResult, EdgeProbe,
    Environment, EtcdState, Event, EventKind, EventSink, Gap, GapCause, HeldAddresses, HitSummary, HostSeen,
    Inside, InsideState, KubernetesUnseen, LaneState, LeaderKey, LeaderLease, LeftBehind, LogEntry, LostAgent,
    MemberKey, MemberList, NOT_READ_BACK, NamedWrite, NodeRole, Observation, OfKind, OpenSession,
    OrphanedActions, Payload, PeerPort, PodState, PoolerState, PortState, ProbeMet, RestState, Reverted, Rows,
    RowsFound, RowsKept, RowsUnread, SeenAgain, ServerProcess, ServerState, ServiceState, Source, Standbys,
    State, StepMark, Streaming, TableRemoved, Trouble, UNREAD_LOG, UNSEEN_LEADER, WalPosition, WalReceiver,
    Watched, Writable, WriteOutcome, closed_in_words, inside_in_words, within_in_words}; };
const _: () = { use netsplit_model::explain::{Cell, Checkpoint, Class, Compiled, Decision, Effect,
    MatchedRule, Matrix, NoCheckpoint, Outcome, Party, ReachTable, Reachability, checkpoints, over_loopback,
    parties, reach, reach_tables}; };
const _: () = { use netsplit_model::libpq::{AuthMethod, CertificateMode, ChannelBinding, Host, Mistake,
    Parameters, SessionKind, Settings, Ssl, SslMode, Tcp, TlsVersion, check, is_name}; };
const _: () = { use netsplit_model::packet::{Packet, PacketPayload, parse}; };
const _: () = { use netsplit_model::policy::{Action, Delay, Direction, Exception, Exceptions, Flows, Member,
    Namer, Narrowing, NodePlan, Peer, Plan, PlannedRule, Policy, Port, PortRange, PrintedPlan, Protocol,
    RejectWith, ResolveError, Role, Roles, Rule, RuleOptions, Shape, ShapeKind, SparedInterfaces, Targets,
    Terms, Topology, iptables_as_toml, parse, part, part_of, read_parts, reject_part, resolve, rule_in_words,
    too_large}; };
const _: () = { use netsplit_model::policy::narrow::{AboveRate, Flap, FromByte, FromPacket, LongerThan,
    Narrowing, Nth, Probability, Seed, ShorterThan, TcpFlags}; };
const _: () = { use netsplit_model::policy::schema::{definitions, policy, rules, topologies}; };
const _: () = { use netsplit_model::proof::{Edge, EdgeProbe, EdgeVerdict, PlannedEdge, PlannedProbe,
    ProbeKind, ProbeMet, RuleHits, RuleId, edges, edges_enforced, planned_edges}; };
const _: () = { use netsplit_model::schema::{Key, TableKind, also, any_case, between, expression, flag, has,
    inline, integer, interface, named, node, one_of, one_or_more, only_true, party, port, read, says, some_of,
    some_text, span, table, table_of_kinds, text, written}; };
const _: () = { use netsplit_model::secrets::{KNOWN, KnownSecrets, MASK, Secrets, names_a_secret}; };
const _: () = { use netsplit_model::system::{DeclaredKind, Period, RunNumber, ServerSpec, System, SystemFacts,
    SystemFile, SystemKind, Word, ids_in}; };
const _: () = { use netsplit_model::tables::{CompileError, PacketContext, PacketQuery, RankedRule, Tables,
    Traffic, abi_action, compile}; };
const _: () = { use netsplit_model::visible::{in_short, is_hidden, visible}; };
const _: () = { use netsplit_model::wire::{EnteredContainer, FromAgent, Hello, Joined, PROTOCOL, PodOrder,
    ToAgent}; };

const _: () = { use netsplit_agent::{Local, ServiceManager, Systemd, boot, judge_log, keep_link, serve,
    serve_in_pod}; };
const _: () = { use netsplit_agent::backend::{Attachment, BackendOptions, Busy, Capabilities, Cleared,
    CounterSum, CounterValues, CutError, CutNamespace, ENFORCERS, Enforcement, Enforcer, Held, HostId,
    Interface, InterfaceError, Meter, NamespaceLock, Nft, NftError, PRIVILEGE_FIX, PreparedNode,
    RealTimePriority, RevertScope, Stamp, XdpMode, XdpState, bring_up, choose, enforcer, holds_on, interfaces,
    link, missing_capabilities, missing_for_ebpf, one_mode_each, why_nft}; };
const _: () = { use netsplit_agent::backend::datapath::{AttachMode, Attached, Clsact, CutList, CutRecord,
    Datapath, DatapathError, DatapathLog, Device, Ebpf, HoldError, Installation, Loaded, OBJECT, Pins,
    RuleRecord, TestRunOutput, is_device, mount_private_bpffs, program_names, serve, sweep}; };
const _: () = { use netsplit_agent::backend::kernels::{MILESTONES, Milestone, OLDEST, Release}; };
const _: () = { use netsplit_agent::cut::{CutError, Guard, Ready, SocketError, apply, check_way_in,
    check_way_to_host, other_hosts, parts_of, plan_enforcement, rehearse, remember, revert, revert_all,
    revert_on, revert_targets, status}; };
const _: () = { use netsplit_agent::host::{ContainerError, Ended, NamespaceError, NoResult, Paused, Process,
    ProcessError, ProgramError, Shell, check_whereabouts, identify, installed_servers, is_stopped, names_of,
    namespace_file, namespace_files, namespace_id, namespace_of, namespace_of_process, note_process, path_on,
    pids, target_of, within, within_file, within_mounts}; };
const _: () = { use netsplit_agent::observe::{HitCount, LogEntries, ObserveError, Watch}; };
const _: () = { use netsplit_agent::observe::probe::{ProbeHosts, Prover, ThisMachine, probe_edges}; };

const _: () = { use netsplit_judge::causes::{Advice, Cause, Loss, Phase, PhaseState, Subject, Witness}; };
const _: () = { use netsplit_judge::compare::{Combination, Comparison, ComparisonJournalEntry,
    ComparisonSettings, Difference, Factor, FactorError, Given, JOURNAL, MEASURES, Measure, Named, Reading,
    Run, SCHEMA, SIGNIFICANCE, Spread, Strength, Unit, Variant, VariantError, check_factors, read_journal,
    run, sample, sample_of_a_system, variants}; };
const _: () = { use netsplit_judge::crew::{ClusterPool, CrewListener, CrewNotice, Forecast, GoOn, Job,
    LabWork, about}; };
const _: () = { use netsplit_judge::hunt::{ActionKind, CutAction, CutSummary, DIRECTIONS, Disruption, Find,
    Harm, HarmKind, HarmTrials, HuntJournalEntry, HuntListener, HuntNotice, HuntResult, HuntSettings, JOURNAL,
    NodeRole, PeerGroup, Ports, REPEATS, Recipe, RecipeAction, RecipeCut, RecipeStep, Refusal, Search,
    ServerAction, ServerVerb, SimilarFind, Space, Trial, TrialOutcome, Wait, check, finds, read_journal, run,
    sample, sample_of_a_system, tolerable}; };
const _: () = { use netsplit_judge::hunt::made_up_system::{cluster, sample_of_a_system, story}; };
const _: () = { use netsplit_judge::journal::{Journal, JournalError, read}; };
const _: () = { use netsplit_judge::record::{Accepted, AddressHolders, AllClients, Claims, ClientHistory,
    ClientResult, ClientsMet, Coverage, CutOff, FLAP, Figure, Figures, Follower, HANDOVER, History,
    KubernetesView, MarkedTwice, Metrics, Outage, PrimaryMark, RESOLUTION, Read, RoleHistory, Speed, Speeds,
    Traceback, Transition, TransitionKind, TwoHolders, TwoPods, TwoPrimaries, TwoWritable, Uncounted, Unseen,
    View, WRITE_PAUSE, Write, Zero, ZeroFrom, hits, in_order, metrics, outages, setup, sources_of_lead,
    stale_reads, traceback, transitions, two_holders, two_primaries, watched_by, zero}; };
const _: () = { use netsplit_judge::record::story::{FAST, NODES, Story, boot, members}; };
const _: () = { use netsplit_judge::recorder::{EVENTS_FILE, RecordError, Recorder, read_events}; };
const _: () = { use netsplit_judge::runner::{Cluster, Connect, Cutting, RunError, RunListener, RunNotice,
    WriteReports, needs_rehearsal, rehearse, rehearse_steps, run, run_in_memory}; };
const _: () = { use netsplit_judge::scenario::{ActionStep, Amount, ApplyStep, Benign, BriefAction, BriefStep,
    Briefing, Check, ClusterAction, Condition, CutSource, Deviation, Evaluation, Evidence, Expectation,
    ExpectationVerdict, ExpectedCommand, ExpectedRole, ExpectedState, Expression, ExpressionError, Impossible,
    Judgement, LabNeeds, Listed, Logged, Meets, Needs, NodeCondition, NotYetKnown, PreparedScenario,
    ProcessState, Rest, Row, Scenario, Scope, Step, StepContext, StepKind, Stretch, StretchEnd, TimeOrigin,
    Timing, UntilStep, UnusablePolicy, When, Window, schema, uninterrupted}; };
const _: () = { use netsplit_judge::suite::{Healing, JOURNAL, LabRecord, LeftOut, Outline, RunRecord,
    SUITE_FILE, SUITE_SCHEMA, ScenarioOutline, ScenarioRecord, Section, SectionFile, SectionOutline, Suite,
    SuiteError, SuiteFile, SuiteJournalEntry, SuiteOptions, SuiteResult, SuiteVerdict, TimeSplit, Totals,
    UnknownScenario, judge, read_journal, run, scenario_names}; };
const _: () = { use netsplit_judge::verdict::{DeviationRecord, GapRecord, Ground, Grounds, INVENTORY,
    NOT_AS_EXPECTED, RebuildError, RuleResult, RunResult, RunVerdict, SCENARIO, SCHEMA, StepDoes, StepRecord,
    deviations, name, rebuild}; };
const _: () = { use netsplit_judge::verdict::figures::{InWords, accepted_because, all_rows, compare, harms,
    in_a_line, lost_elsewhere, lost_elsewhere_in_short, rows, two_pods, waited_longer}; };
const _: () = { use netsplit_judge::verdict::proof::{ProofLine, Proven, lines, rows}; };
