using CoreEngine.Protocol.Sessions;

namespace CoreEngine.Proposals;

/// <summary>What the session table made of an applied entry.</summary>
internal readonly record struct SessionResult(
    SessionEntry Entry, SessionDecision Decision, bool IsReplyEvicted = false);
