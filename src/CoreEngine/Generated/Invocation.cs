using System;
using System.Buffers;
using System.Collections.Generic;
using System.Text.Json;
using CoreEngine.Typed.Codecs;

namespace CoreEngine.Generated;

/// <summary>A call of a replicated class's command, on its way through the engine.</summary>
/// <remarks>Each thread reuses one for each method, so it is valid only until the method that receives it returns.
/// </remarks>
public abstract class Invocation
{
    private protected Invocation()
    {
    }

    /// <summary>The method's stored name.</summary>
    public abstract string Name { get; }

    /// <inheritdoc cref="ReplicatedMethod{TArguments, TResult}.FreesMemory"/>
    public abstract bool FreesMemory { get; }

    internal abstract ReplyForm ReplyForm { get; }

    /// <summary>Whether the exception is a rejection, or one that the method declares. Any other is a bug.</summary>
    internal virtual bool Expects(Exception error) => error is CommandRejectedException;

    internal abstract void WriteCall(JsonSink sink);

    internal abstract void Run(object machine, in CommandContext context);

    internal abstract void WriteResult(IBufferWriter<byte> writer, bool sorts, bool names);
}

/// <summary>A command, whatever the types of its arguments and result.</summary>
internal interface ICommand : ICase
{
    string Name { get; }

    /// <summary>Begins after the discriminator, or on the first token if the command has no name.</summary>
    Invocation Read(ref Utf8JsonReader reader, JsonUse use);

    /// <summary>Reads the whole call, or nothing if it does not begin as this command writes it.</summary>
    /// <returns>False in the second case. Otherwise the call is null if it needs its tokens read.</returns>
    bool TryRead(ref QuickReader reader, out Invocation? call);

    Shape Describe(ShapeTable shapes);
}

/// <summary>All commands of a class, in the form of a base type with derived types.</summary>
internal sealed class CommandsCodec(List<ICommand> commands) : Codec<Invocation>
{
    private ICommand? Unnamed => commands.Find(static it => it.Name is "");

    internal override void Write(JsonSink sink, Invocation value) => value.WriteCall(sink);

    internal override Invocation Read(ref Utf8JsonReader reader, JsonUse use)
    {
        ICommand? command = commands is not [{ Name: "" }] && Discriminator.TryRead(ref reader)
            ? Discriminator.Find(commands, ref reader)
            : Unnamed;
        return command?.Read(ref reader, use) ?? throw new JsonException(
            "The command has no $type. If a JSON context wrote it, add [StoredAs(\"\")] to its method.");
    }

    internal override bool TryRead(ref QuickReader reader, out Invocation value)
    {
        foreach (ICommand command in commands)
        {
            if (command.TryRead(ref reader, out Invocation? call))
            {
                value = call!;
                return call is not null;
            }
        }

        return base.TryRead(ref reader, out value);
    }

    internal override Shape Describe(ShapeTable shapes, bool allowsNull)
    {
        Shape shape = Unnamed?.Describe(shapes) ?? new(Shape.Object) { IsNullable = true };
        foreach (ICommand command in commands.FindAll(static it => it.Name is not ""))
        {
            (shape.Discriminator, shape.Cases[command.Name]) = (Discriminator.Name, command.Describe(shapes));
        }

        return shape;
    }
}

/// <summary>The calls of one method.</summary>
internal sealed class CallCodec<T>(string name, ObjectCodec<T> arguments) : Codec<T>
{
    private readonly byte[] _head = System.Text.Encoding.UTF8.GetBytes(
        $"\"{Discriminator.Name}\":\"{JsonEncodedText.Encode(name)}\"");

    internal override void Write(JsonSink sink, T value) => arguments.Write(sink, value, name);

    internal override T Read(ref Utf8JsonReader reader, JsonUse use) => TryEnter(ref reader)
        ? ReadArguments(ref reader, use)
        : throw new JsonException($"The JSON is not a call of '{name}'.");

    internal override T Copy(T value, int depth) => arguments.Copy(value, depth);

    internal override Shape Describe(ShapeTable shapes, bool allowsNull) => arguments.Describe(shapes);

    /// <summary>Moves behind the method's name, or else not at all.</summary>
    internal bool TryEnter(ref QuickReader reader)
    {
        QuickReader ahead = reader;
        bool isOwn = name is not "" && ahead.TryEnter('{') && ahead.TryTake(_head) && arguments.IsRegular;
        reader = isOwn ? ahead : reader;
        return isOwn;
    }

    /// <summary>Begins behind the method's name.</summary>
    internal bool TryReadArguments(ref QuickReader reader, out T value) =>
        arguments.TryReadFields(ref reader, isFirst: false, out value);

    /// <inheritdoc cref="ICommand.Read"/>
    internal T ReadArguments(ref Utf8JsonReader reader, JsonUse use) =>
        name is "" ? arguments.Read(ref reader, use) : arguments.ReadFields(ref reader, use);

    internal bool Matches(ReadOnlySpan<byte> call)
    {
        var reader = new Utf8JsonReader(call);
        try
        {
            return reader.Read() && TryEnter(ref reader);
        }
        catch (InvalidOperationException error)
        {
            throw new JsonException(error.Message, error);
        }
    }

    private bool TryEnter(ref Utf8JsonReader reader) => arguments.Fields is [{ Name: "" }]
        || (Discriminator.TryRead(ref reader)
            ? name is not "" && reader.TokenType == JsonTokenType.String && reader.ValueTextEquals(name)
            : name is "");
}

/// <summary>The result of a method that returns nothing. It ignores what another release has returned.</summary>
internal sealed class VoidCodec : Codec<ValueTuple>
{
    internal override void Write(JsonSink sink, ValueTuple value) => sink.Writer.WriteNullValue();

    internal override ValueTuple Read(ref Utf8JsonReader reader, JsonUse use)
    {
        reader.Skip();
        return default;
    }

    internal override Shape Describe(ShapeTable shapes, bool allowsNull) => Shape.Any;
}
