using CoreEngine.Protocol.Raft;

namespace CoreEngine.Raft;

/// <summary>Wraps a new core to observe or trace it.</summary>
internal delegate IRaftCore RaftCoreTap(RaftCore core);
