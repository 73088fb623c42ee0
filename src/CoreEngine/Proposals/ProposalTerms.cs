using CoreEngine.Protocol.Wire;
using CoreEngine.Threading;

namespace CoreEngine.Proposals;

/// <summary>The options of one proposal.</summary>
/// <param name="Identity">The session, key or session control; default for none.</param>
/// <param name="IsRetried">The proposal is retried until the log decides it.</param>
/// <param name="Owner">The session that is notified of the outcome.</param>
/// <param name="Level">
/// Null for the group's durability. A proposal with an identity always waits for its commit.
/// </param>
/// <param name="Mode">The thread on which the caller resumes.</param>
/// <param name="SkipsScreens">The command is the engine's own, and no caller could propose it.</param>
/// <param name="IsReserved">It is one of <see cref="IStateMachine.ReservedCommands"/>, from its package.</param>
internal readonly record struct ProposalTerms(
    EntryIdentity Identity,
    bool IsRetried = false,
    Session? Owner = null,
    Model.Durability? Level = null,
    ResumeMode Mode = ResumeMode.Pool,
    bool SkipsScreens = false,
    bool IsReserved = false);
