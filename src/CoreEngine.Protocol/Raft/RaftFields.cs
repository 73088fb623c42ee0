namespace CoreEngine.Protocol.Raft;

/// <summary>Names what some Raft messages carry in the places of the sequence and the correlation.</summary>
internal static class RaftFields
{
    extension(MessageHeader header)
    {
        /// <summary>A bootstrap: the digest of the sender's initial members; 0 if unknown.</summary>
        internal ulong MembersDigest => header.Sequence;

        /// <summary>A notice of durability or rollback, a request to quiesce, or its reply.</summary>
        internal ulong LogIndex => header.Sequence;

        /// <summary>A notice of durability: the receiver's. A fence and its reply: that of the one who asks.</summary>
        internal ulong Incarnation => header.Correlation;

        /// <summary>A fence and its reply.</summary>
        internal ulong ForcedEpoch => header.Sequence;

        /// <summary>The reply to an append: the highest level that the follower supports.</summary>
        internal ulong FeatureLevel => header.Correlation;
    }
}
