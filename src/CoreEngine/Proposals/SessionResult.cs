using CoreEngine.Protocol.Sessions;

namespace CoreEngine.Proposals;

/// <summary>The session table's decision on an applied entry.</summary>
internal readonly record struct SessionResult(
    SessionEntry Entry, SessionDecision Decision, bool IsReplyEvicted = false);
