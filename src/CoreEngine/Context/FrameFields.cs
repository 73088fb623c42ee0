using CoreEngine.IO.Transport;

namespace CoreEngine.Context;

/// <summary>Names what some frames carry in the places of the term, the sequence and the correlation.</summary>
internal static class FrameFields
{
    extension(FrameHeader frame)
    {
        /// <summary>The messages for which <see cref="GroupIdentity.IsCarriedBy"/> holds; 0 if unknown.</summary>
        internal ulong IdentityHash => frame.Correlation;

        /// <summary>A node beat: the sender's. A forwarded batch and its answers: the forwarder's.</summary>
        internal ulong BootId => frame.Correlation;

        /// <summary>A report of incarnations: the index of the configuration that it is from.</summary>
        internal ulong AgreedEpoch => frame.Sequence;

        /// <summary>A report of incarnations: the last forced recovery of that configuration.</summary>
        internal ulong ForcedEpoch => frame.Correlation;

        /// <summary>The reply to a chunk of a Raft snapshot.</summary>
        internal ulong ReceivedBytes => frame.Correlation;

        /// <summary>The transfer of a signed snapshot: the chunks that may be in flight; 0 if fixed.</summary>
        internal ulong ChunkWindow => frame.Sequence;

        /// <summary>A document's frame: the type of the message in it.</summary>
        internal ulong DocumentMessage => frame.Sequence;

        /// <summary>Every HotStuff message: the hash of the group's settings.</summary>
        internal ulong SettingsHash => frame.Correlation;

        /// <summary>A message of the HotStuff core.</summary>
        internal ulong KeyEpoch => frame.Term;

        /// <summary>A HotStuff status, request for blocks or reply to one.</summary>
        internal ulong LogIndex => frame.Sequence;

        /// <summary>A HotStuff status: <c>Unix milliseconds &lt;&lt; 8 | flags</c>.</summary>
        internal ulong ClockAndFlags => frame.Term;

        /// <summary>A reply with HotStuff blocks. Other frames have their delivery mark as their sequence.</summary>
        internal ulong SyncReplyMark => frame.Term;

        /// <summary>The reply to a question about a HotStuff key.</summary>
        internal ulong KeyState => frame.Sequence;
    }
}
