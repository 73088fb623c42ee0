using System;
using System.Buffers;
using System.ComponentModel;
using System.Linq;
using System.Text;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Typed;
using CoreEngine.Typed.Codecs;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Generated;

/// <summary>A command or query of a replicated class, as in <c>Theatre.Methods.Hold</c>. Use it to read a change feed,
/// to verify a proof, or to send a call elsewhere. It needs no instance of the class, and is thread-safe.</summary>
public sealed class ReplicatedMethod<TArguments, TResult> : ICommand, INamedMethod, IDeclaredMethod
    where TArguments : struct
{
    [ThreadStatic]
    private static Reused? _reused;

    private readonly byte[] _utf8Name;
    private readonly CallCodec<TArguments> _calls;
    private readonly Codec<TResult> _results;
    private readonly CodecFormat<TArguments> _commands;
    private readonly CodecFormat<TResult> _replies;
    private readonly FunctionFormat<byte[]> _replyJson;
    private readonly Func<object, TArguments, CommandContext, TResult> _run;
    private bool? _takesDateTime;

    /// <summary>For generated code. The serializers must come from <see cref="ReplicatedModel"/>.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public ReplicatedMethod(
        string name,
        bool isQuery,
        ISerializer<TArguments> arguments,
        ISerializer<TResult> result,
        Func<object, TArguments, CommandContext, TResult> run)
    {
        (Name, IsQuery, _run, _utf8Name) = (name, isQuery, run, Encoding.UTF8.GetBytes(name));
        (_calls, _results) = (new(name, (ObjectCodec<TArguments>)arguments), (Codec<TResult>)result);
        (_commands, _replies) = (new(_calls, JsonUse.Command), new(_results, JsonUse.Reply));
        _replyJson = new(static (json, writer) => writer.Write(json), bytes => _replies.Form.ToJson(bytes).ToArray());
        Slot = isQuery ? SlowQueries.NextSlot() : SlowQueries.Lambdas;
        BareArguments = new((Codec<TArguments>)arguments, JsonUse.Command);
    }

    /// <summary>The stored name, which <see cref="StoredAsAttribute"/> keeps through a rename.</summary>
    public string Name { get; }

    /// <summary>False for a command.</summary>
    public bool IsQuery { get; }

    /// <summary>Whether the command runs while the memory budget is used up. See
    /// <see cref="CommandAttribute.FreesMemory"/>.</summary>
    public bool FreesMemory { get; init; }

    /// <summary>Converts a call to the JSON that the log holds: the method's name and its arguments.</summary>
    public ISerializer<TArguments> Arguments => _commands;

    /// <summary>Converts the method's result to JSON.</summary>
    public ISerializer<TResult> Result => _replies;

    byte[] ICase.Utf8Name => _utf8Name;

    byte[] INamedMethod.Shape => BareArguments.Shape;

    Type IDeclaredMethod.ResultType => typeof(TResult);

    DeclaredRejection[] IDeclaredMethod.Rejections => Rejections;

    /// <summary>It is an alarm of the whole class, whose clock wants to know whether a run has changed anything.
    /// </summary>
    internal bool IsClassAlarm { get; set; }

    internal DeclaredRejection[] Rejections => _replies.Rejections;

    /// <summary>Its place in <see cref="SlowQueries"/>.</summary>
    internal int Slot { get; }

    /// <summary>The arguments without the method's name.</summary>
    internal CodecFormat<TArguments> BareArguments { get; }

    private ReplyForm ReplyForm => field ??= new(_replies.Structure);

    /// <summary>For generated code, which passes the methods that <see cref="ReplicatedAttribute"/> names.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public ReplicatedMethod<TArguments, TResult> Convert(
        Func<ReadOnlySpan<byte>, Type, ReadOnlySpan<byte>> reads, Func<ReadOnlySpan<byte>, ReadOnlySpan<byte>>? writes)
    {
        (_commands.Form, _replies.Form) = (new(reads, typeof(Invocation), writes), new(reads, typeof(TResult)));
        return this;
    }

    /// <summary>For generated code, which passes on each <see cref="RejectsAttribute{TException}"/>.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public ReplicatedMethod<TArguments, TResult> Rejects<TException>(int status, string problemType)
        where TException : Exception
    {
        _replies.Rejections = [.. Rejections, new(typeof(TException), status, problemType)];
        return this;
    }

    /// <summary>Reads a command from a change feed, if it is a call of this method.</summary>
    /// <exception cref="JsonException">This release cannot read the call whole.</exception>
    public bool TryRead(ReadOnlySpan<byte> command, out TArguments arguments)
    {
        command = command.IsEmpty || command.SequenceEqual(CommandGate.Invalid) ? [] : _commands.Form.ToJson(command);
        bool matches = !command.IsEmpty && _calls.Matches(command);
        arguments = matches ? _calls.Read(command, JsonUse.Command) : default;
        return matches;
    }

    /// <summary>Gets the arguments of a command, if it is a call of this method.</summary>
    public bool TryRead(Invocation command, out TArguments arguments)
    {
        arguments = (command as Reused)?.Arguments ?? default;
        return command is Reused;
    }

    Invocation ICommand.Read(ref Utf8JsonReader reader, JsonUse use) => Bind(_calls.ReadArguments(ref reader, use));

    bool ICommand.TryRead(ref QuickReader reader, out Invocation? call)
    {
        bool isOwn = _calls.TryEnter(ref reader);
        call = isOwn && _calls.TryReadArguments(ref reader, out TArguments arguments) ? Bind(arguments) : null;
        return isOwn;
    }

    Shape ICommand.Describe(ShapeTable shapes) => _calls.Describe(shapes);

    ValueTask<CommandResult<byte[]>> INamedMethod.ProposeAsync(
        Group group, ReadOnlySpan<byte> arguments, IdempotencyKey key) =>
        ReplicatedModel.Of(group)!.ProposeAsync(group, Bind(ReadCall(arguments)), _replyJson, key);

    Func<IStateMachine, byte[]> INamedMethod.BindQuery(ReadOnlySpan<byte> arguments)
    {
        TArguments values = ReadCall(arguments);
        return machine => BytesOf(_run(machine, values, default));
    }

    byte[] INamedMethod.ToPlainJson(byte[] result) => PlainJson.Of(result, _replies.Structure, mayHaveHints: !IsQuery);

    /// <returns>Valid until this thread binds or reads the next call of this method.</returns>
    internal Invocation Bind(TArguments arguments)
    {
        Reused call = _reused?.Method == this ? _reused : _reused = new(this);
        call.Arguments = arguments;
        return call;
    }

    /// <exception cref="ArgumentException">It is a command.</exception>
    internal void RequireQuery() => _ = IsQuery
        ? 0
        : throw new ArgumentException($"'{Name}' is a command, and not a query.");

    internal TArguments Copy(TArguments arguments) => _calls.Copy(arguments, 0);

    internal TResult CopyResult(TResult result) => _results.Copy(result, 0);

    /// <summary>On the state machine's thread. Later commands cannot change the copy that it returns.</summary>
    internal TResult Query(object machine, TArguments arguments) => _results.Copy(_run(machine, arguments, default), 0);

    internal Func<IStateMachine, TResult> BindQuery(TArguments arguments) => machine => Query(machine, arguments);

    /// <summary>Runs the query, and turns a declared exception into a result.</summary>
    internal async ValueTask<QueryResult<TResult>> QueryOrRejectAsync(
        Group group, TArguments arguments, Read level, CancellationToken token)
    {
        try
        {
            return await TypedGroup.Query(group, this, arguments, level, token).ConfigureAwait(false);
        }
        catch (Exception error) when (!(error is OperationCanceledException && token.IsCancellationRequested)
            && Rejection.Of(error, Rejections) is { Declared: not null } rejection)
        {
            // The application declares which of its types are expected.
            return new(rejection);
        }
    }

    internal byte[] BytesOf(TResult result)
    {
        var json = new ArrayBufferWriter<byte>();
        _replies.WriteReply(result, json, sorts: false, names: true, isStored: false);
        return json.WrittenSpan.ToArray();
    }

    /// <summary>The codec drops a DateTime's offset, because older logs have local times with one.</summary>
    private TArguments ReadCall(ReadOnlySpan<byte> json)
    {
        TArguments arguments = BareArguments.Deserialize(json);
        _takesDateTime ??= BareArguments.Structure.Reachable().Keys.Any(static it => it.Kind is "DateTime");
        return _takesDateTime.Value && KindCheck.InCall(json, BareArguments.Structure) is { } loss
            ? throw new JsonException($"{loss}.")
            : arguments;
    }

    private sealed class Reused(ReplicatedMethod<TArguments, TResult> method) : Invocation
    {
        private TResult _result = default!;

        public override string Name => method.Name;

        public override bool FreesMemory => method.FreesMemory;

        internal ReplicatedMethod<TArguments, TResult> Method => method;

        internal TArguments Arguments { get; set; }

        internal override ReplyForm ReplyForm => method.ReplyForm;

        internal override bool Expects(Exception error) => Rejection.Of(error, method.Rejections).IsExpected;

        internal override void WriteCall(JsonSink sink) => method._calls.Write(sink, Arguments);

        internal override void Run(object machine, in CommandContext context)
        {
            if (method.IsClassAlarm)
            {
                RowTransaction.Current?.Alarm = method.Name;
            }

            _result = method._run(machine, Arguments, context);
        }

        internal override void WriteResult(IBufferWriter<byte> writer, bool sorts, bool names) =>
            method._replies.WriteReply(_result, writer, sorts, names);
    }
}
