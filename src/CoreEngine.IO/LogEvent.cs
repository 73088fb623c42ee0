namespace CoreEngine.IO;

/// <summary>The event IDs of the log. The thousands digit is the level: 0 Debug, 1 Information, 2 Warning, 3 Error and
/// 4 Critical. Users filter on names and values, so neither may change.</summary>
internal enum LogEvent
{
    ConnectionClosed = 100,

    RoleChanged = 1000,
    MembershipChanged = 1001,
    GroupClosed = 1002,
    GroupDeleted = 1003,
    ReleaseChanged = 1004,
    BootstrapPending = 1010,
    PeerConnected = 1100,
    IncarnationAccepted = 1101,
    CredentialsLoaded = 1102,
    LinkDown = 1103,
    ConnectFailed = 1104,
    BackendFallback = 1200,
    DiskSpaceRecovered = 1201,
    RepairCompleted = 1202,

    BootstrapWaiting = 2000,
    ApplicationBlocked = 2001,
    CallbackFailed = 2002,
    SnapshotFailed = 2003,
    CheckpointSignersLost = 2004,
    DocumentRecovery = 2005,
    DuplicateGroupName = 2006,
    CommandFailed = 2007,
    KeyTableFilling = 2008,
    PeerDisconnected = 2100,
    PeerUnreachable = 2101,
    ConnectionRejected = 2102,
    CredentialsAtRisk = 2103,
    VolatileStorage = 2200,
    ReclaimBlocked = 2201,
    RepairPending = 2202,
    RetentionShortened = 2203,
    BackupInconsistent = 2210,
    LogLinesDropped = 2300,
    ShutdownIncomplete = 2301,
    TestMode = 2302,

    GroupFaulted = 3000,
    StateDiverged = 3001,
    IdentityMismatch = 3002,
    PeerMisbehaved = 3003,
    VotingDisabled = 3004,
    ReplicaPaused = 3005,
    TransportFailed = 3100,
    CredentialsInvalid = 3101,
    DiskFull = 3200,
    CorruptionFound = 3201,
    ResourcesExhausted = 3300,

    ShardFaulted = 4000,
}
