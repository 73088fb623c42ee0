using CoreEngine.Protocol.Wire;

namespace CoreEngine.Proposals;

/// <summary>How a proposal is made, beside its command.</summary>
/// <param name="Identity">Session, key or control; default for a plain command.</param>
/// <param name="IsRetried">Proposed again until the log has decided it.</param>
/// <param name="Owner">The session that is told the end.</param>
/// <param name="Level">When it is acknowledged; null at the group's own level. Whatever has an identity waits for its
/// commit.</param>
/// <param name="Resumption">Where its host goes on.</param>
internal readonly record struct ProposalTerms(
    EntryIdentity Identity,
    bool IsRetried = false,
    Session? Owner = null,
    Model.Durability? Level = null,
    Resumption Resumption = Resumption.Pool);
