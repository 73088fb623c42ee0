using CoreEngine.IO.Transport;

namespace CoreEngine.IO.Fabric;

/// <summary>Names the header fields of the fabric's control messages.</summary>
internal static class FabricFields
{
    extension(FrameHeader frame)
    {
        internal ulong ReceiverEpoch => frame.Flags == FabricSetup.WrittenFlag ? frame.Correlation : frame.Term;

        /// <summary>With <see cref="FabricSetup.ReadyFlag"/>.</summary>
        internal ulong SenderEpoch => frame.Sequence;

        /// <summary>With <see cref="FabricSetup.WrittenFlag"/>.</summary>
        internal ulong WrittenIn(int lane) => lane == 0 ? frame.Term : frame.Sequence;
    }
}
