using Google.Protobuf;
using Grpc.Core;

namespace CoreEngine.Clients.Wire;

/// <summary>Adds the stream of the .NET client to the generated service.</summary>
/// <remarks>The .proto file omits it, because Rust's stubs have a constructor of the same name. The name stays, because
/// running peers of other releases use it.</remarks>
internal static partial class Replica
{
    internal static readonly Method<Calls, Replies> Connect = new(
        MethodType.DuplexStreaming,
        "coreengine.v1.Replica",
        nameof(Connect),
        MarshallerOf(Calls.Parser),
        MarshallerOf(Replies.Parser));

    private static Marshaller<T> MarshallerOf<T>(MessageParser<T> parser)
        where T : IMessage<T> => new(Write, context => parser.ParseFrom(context.PayloadAsReadOnlySequence()));

    private static void Write<T>(T message, SerializationContext context)
        where T : IMessage<T>
    {
        context.SetPayloadLength(message.CalculateSize());
        message.WriteTo(context.GetBufferWriter());
        context.Complete();
    }

    public partial class ReplicaClient
    {
        internal AsyncDuplexStreamingCall<Calls, Replies> Connect() =>
            CallInvoker.AsyncDuplexStreamingCall(Replica.Connect, null, default);
    }
}
