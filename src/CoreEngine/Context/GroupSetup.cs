using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Log;

namespace CoreEngine.Context;

/// <summary>The parts from which a group is assembled when it opens.</summary>
internal sealed record GroupSetup(
    string Name,
    IStateMachine Machine,
    GroupOptions Options,
    Contract Contract,
    IProtocolCore Core,
    LogSuffix Suffix,
    Frontiers Frontiers,
    ulong RanIndex = 0);
