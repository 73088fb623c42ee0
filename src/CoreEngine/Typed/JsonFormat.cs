using System;
using System.Buffers;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using CoreEngine.Apply;
using CoreEngine.Typed.Json;

namespace CoreEngine.Typed;

/// <summary>A serializer that writes JSON, possibly inside another format.</summary>
internal interface IJsonFormat<T> : ICommandFormat<T>
{
    /// <summary>The contract of the part that is JSON. Null for a replicated class, whose types the build checks.
    /// </summary>
    JsonTypeInfo? Type { get; }

    /// <param name="initial">The initial value of the part that is JSON.</param>
    Lazy<IStateJson> ForState(object? initial) => new(new StateJson(Type!, initial));

    ISerializer<T> ForReplies(Func<ApplyRules> rules);

    /// <summary>Returns this format with other functions for the part that is JSON.</summary>
    ISerializer<T> With(Action<object?, IBufferWriter<byte>> write, Func<ReadOnlySpan<byte>, object?> read) =>
        new FunctionFormat<T>((value, writer) => write(value, writer), bytes => (T)read(bytes)!);
}

internal sealed class FunctionFormat<T>(Action<T, IBufferWriter<byte>> write, Func<ReadOnlySpan<byte>, T> read)
    : ISerializer<T>
{
    public void Serialize(T value, IBufferWriter<byte> writer) => write(value, writer);

    public T Deserialize(ReadOnlySpan<byte> bytes) => read(bytes);
}

/// <summary>The default serializer: source-generated System.Text.Json.</summary>
internal sealed class JsonFormat<T> : IJsonFormat<T>
{
    private readonly JsonTypeInfo<T> _type;

    internal JsonFormat(JsonSerializerContext json)
    {
        ArgumentNullException.ThrowIfNull(json);
        _type = json.GetTypeInfo(typeof(T)) as JsonTypeInfo<T> ?? throw new ArgumentException(
            $"{json.GetType().Name} cannot serialize {typeof(T)}. Add a [JsonSerializable] attribute for that type.",
            nameof(json));

        // NativeAOT may drop the metadata of the property that stores a private field.
        if (SkippedFields.FindLoss(json, typeof(T), checksPrivate: RuntimeFeature.IsDynamicCodeSupported) is { } loss)
        {
            throw new ArgumentException(loss, nameof(json));
        }
    }

    public byte[] Shape => field ??= JsonContract.For(_type, JsonUse.Command).Shape.ToBytes();

    public JsonTypeInfo Type => _type;

    public void Serialize(T value, IBufferWriter<byte> writer) => JsonOutput.Write(writer, value, _type);

    public T Deserialize(ReadOnlySpan<byte> bytes) => JsonSerializer.Deserialize(bytes, _type)!;

    public ISerializer<T> Strict(CommandReaders readers) =>
        new StrictCommands<T>(JsonContract.For(_type, JsonUse.Command), readers);

    public ISerializer<T> ForReplies(Func<ApplyRules> rules) =>
        new WholeReplies<T>(JsonContract.For(_type, JsonUse.Reply), rules);
}
