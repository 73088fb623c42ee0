namespace CoreEngine.Model;

/// <summary>The fields of the refusals that are about documents.</summary>
internal static class DocumentRefusalText
{
    internal static RefusalText Of(RefusalCode code) => code switch
    {
        RefusalCode.OperationMalformed => new(
            "a valid operation",
            "what the caller intended",
            "convergence",
            "the operation is invalid, such as a grant to this replica itself or to an actor ID above 65535; "
            + "nothing was changed"),
        RefusalCode.OperationUnknown => new(
            "a merge rule for the operation",
            "nothing: the object's kind is known",
            "convergence",
            "this kind of object does not support the operation; nothing was changed"),
        RefusalCode.TooFewRights => new(
            "the rights to take this amount",
            "what other replicas take concurrently",
            "the counter's bound",
            "this replica holds too few rights of the counter; have another replica grant some, then retry; a "
            + "removed replica's rights can be granted after DocumentOptions.RightsLease"),
        RefusalCode.RightsExpired => new(
            "a majority that still counts this replica as a member",
            "whether its rights were given to others",
            "the counter's bound",
            "this replica was removed, or reached no majority within DocumentOptions.RightsLease; reconnect it or "
            + "use another replica"),
        RefusalCode.NeedsOrder => new(
            "a position in an order that all replicas agree on",
            "what other replicas do concurrently",
            "an invariant across replicas",
            "the operation needs agreement between replicas; use Document.CommitInOrderAsync"),
        RefusalCode.CounterOutOfRange => new(
            "a counter that can hold the result",
            "nothing: the value is known",
            "the counter's value",
            "the counter would leave the range of 64 bits; nothing was changed"),
        RefusalCode.ChangeTooLarge => new(
            "a message large enough for the change",
            "nothing: the size is known",
            "atomic changes",
            "the change is too large to replicate atomically; split it"),
        RefusalCode.NoActorNumber => new(
            "a unique actor ID",
            "whether another writer uses the same event IDs",
            "convergence",
            "this replica is waiting for an actor ID; retry when a majority of the members is running"),
        RefusalCode.RefusedByType => new(
            "a state in which the type allows the operation",
            "nothing: the type has checked it",
            "the type's invariants",
            "the custom type refused the operation or threw (see DocumentStatus.TypeFault); nothing was changed. "
            + "In a successful import, a 0.2.0 client's removal of a text may have been left out; repeat it. "
            + "Or a client moved a tree node that was purged; insert it again"),
        _ => OfCoordination(code),
    };

    private static RefusalText OfCoordination(RefusalCode code) => code switch
    {
        RefusalCode.Behind => new(
            "changes made at other replicas",
            "what they changed",
            "the reader's session guarantees",
            "this replica has not received the changes that the read requires; retry, or read at another replica"),
        RefusalCode.ConditionFailed => new(
            "a state in which the condition holds",
            "nothing: all earlier ordered changes are known",
            "an invariant across replicas",
            "the condition does not hold after all earlier ordered changes; nothing was changed"),
        RefusalCode.OrderContended => new(
            "an attempt without a competing ordered change",
            "whether the change is still valid after the others",
            "an invariant across replicas",
            "other replicas' changes were ordered first {0} times in a row; retry, or order changes at fewer "
            + "replicas"),
        RefusalCode.ClockAhead => new(
            "synchronized clocks",
            "which of two writes is later",
            "last-writer-wins registers",
            "this replica's clock is more than 500 ms ahead of the leader's; correct it, then retry"),
        RefusalCode.TokenOfAnotherDocument => new(
            "a token of this document",
            "what the reader has seen of this document",
            "the reader's session guarantees",
            "the token belongs to document {0}, not to document {1}; keep one token for each document"),
        RefusalCode.DocumentDeleted => new(
            "a document that exists",
            "nothing: the deletion is known",
            "the deletion",
            "the document was deleted; open its name again to get a new, empty document"),
        RefusalCode.TooFewMembers => new(
            "enough members",
            "nothing: the members are known",
            "the requested read quorum",
            "the read asks for {0} replicas, but the cluster has {1}; ask for fewer"),
        RefusalCode.NoSuchActor => new(
            "a recipient that exists",
            "nothing: the actors are known",
            "the counter's rights",
            "no replica has actor ID {0}; use the recipient's DocumentStatus.Actor, which is not its replica ID"),
        RefusalCode.TooFewCopies => new(
            "confirmations from other replicas",
            "whether they have stored the change",
            "the requested durability",
            "only {0} of {1} copies were confirmed; the change is durable here and keeps replicating, so do not "
            + "repeat it"),
        _ => OfItemsAndDeltas(code),
    };

    private static RefusalText OfItemsAndDeltas(RefusalCode code) => code switch
    {
        RefusalCode.ItemNotFound => new(
            "the item, neighbour, parent or index that the operation names",
            "where the caller wants the item",
            "the order of the items",
            "the list or tree has no such item or index here; read it again; nothing was changed"),
        RefusalCode.MoveIntoItself => new(
            "a parent outside the moved subtree",
            "nothing: the tree is known",
            "a tree without cycles",
            "a node cannot be moved below itself; choose another parent; nothing was changed"),
        RefusalCode.DeltaInvalid => new(
            "intact bytes",
            "what the sender changed",
            "convergence",
            "the delta or version is truncated, corrupt or of an unknown format; export and send it again; nothing "
            + "was changed"),
        RefusalCode.DeltaForeign => new(
            "bytes of this document",
            "nothing: the document is known",
            "the separation of documents",
            "the delta or version belongs to another document or cluster, or to a deleted document of this name; "
            + "check the name, or start with a new LocalDocument; nothing was changed"),
        RefusalCode.DeltaTooLarge => new(
            "a delta within the size limit",
            "nothing: the size is known",
            "bounded memory",
            "the delta has {0} bytes and the limit is {1}; send a replica only ExportPending, and split a document "
            + "that is larger; nothing was changed"),
        RefusalCode.DeltaOutOfOrder => new(
            "the changes that the delta depends on",
            "what they changed",
            "causal order",
            "the delta depends on changes that have not arrived here; import them first, or export again for the "
            + "receiver's current version; nothing was changed"),
        RefusalCode.AnotherHistory => new(
            "a token or delta of the document's present history",
            "which events it names",
            "the changes of other writers",
            "the cluster was restored, formatted again or force-recovered; discard the token, or have the client "
            + "import a replica's delta for its version and then export again; nothing was changed"),
        RefusalCode.DeltaExpired => new(
            "a record of the client's session",
            "whether the change was imported before",
            "applying each change once",
            "the delta has a change that is over 30 days old and may have been imported before; import it with "
            + "DeltaOptions.AcceptExpired, or discard it; nothing was changed"),
        RefusalCode.TooManyPendingChanges => new(
            "a replica's confirmation of earlier changes",
            "nothing: the size is known",
            "bounded memory",
            "the unconfirmed changes would exceed 24 MiB; exchange deltas with a replica first; nothing was changed"),
        _ => new(string.Empty, string.Empty, string.Empty, string.Empty),
    };
}
