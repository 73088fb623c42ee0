using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Typed;
using Microsoft.AspNetCore.Http;
using static Microsoft.AspNetCore.Http.StatusCodes;

namespace CoreEngine.Hosting;

// Turns the engine's results into HTTP responses. Status 503 always means that a retry is safe.
// Replies and values are written with the application's HTTP JSON options. Every error is a ProblemResult.
public static partial class CoreEngineExtensions
{
    /// <summary>Returns 200 with the reply, 202 if the command was applied but its reply lost, 409 with the state
    /// machine's rejection, 410 if an earlier attempt's outcome is forgotten, 422 if the request itself is wrong, or
    /// 503. An unknown outcome is 503 with an idempotency key, and 500 without. A method that returns nothing gives
    /// 204 in place of 200.</summary>
    /// <remarks>An exception that the command declares with <see cref="RejectsAttribute{TException}"/> gives that
    /// status. Any other that is no <see cref="CommandRejectedException"/> gives 500, without its message.</remarks>
    public static IResult ToHttpResult<TReply>(this CommandResult<TReply> result) => result.Status switch
    {
        CommandStatus.Applied when typeof(TReply) == typeof(ValueTuple) => TypedResults.NoContent(),
        CommandStatus.Applied => TypedResults.Ok(result.Reply),

        // The evicted reply may have been a rejection.
        CommandStatus.ReplyLost when result.Receipt is { IsReplyEvicted: true, IsReplyTooLarge: false } =>
            Problem(result.Error, Status410Gone),
        CommandStatus.ReplyLost => TypedResults.StatusCode(Status202Accepted),
        CommandStatus.Rejected => Problem(result.Rejection!),
        CommandStatus.Refused => Problem(result.Error, StatusOf(result.Receipt.Refusal)),
        _ when result.HasKey => Problem(result.Error, Status503ServiceUnavailable),
        _ => Problem($"{result.Error} A retry could apply it twice.", Status500InternalServerError),
    };

    /// <summary>Returns 200 with the value, 404 if the value is null, 422 if the group cannot serve such a read, or
    /// 503. An exception that the query declares with <see cref="RejectsAttribute{TException}"/> gives that status.
    /// </summary>
    public static IResult ToHttpResult<TValue>(this QueryResult<TValue> result)
    {
        if (result.Rejection is { } rejection)
        {
            return Problem(rejection);
        }

        if (!result.IsGranted)
        {
            return Problem(result.Point.Refusal.ToString(), StatusOf(result.Point.Refusal));
        }

        return result.Value is null ? NotFound() : TypedResults.Ok(result.Value);
    }

    /// <summary>Returns 200 with the value, 404 if the value is null, 422 if the read itself is wrong, or 503.
    /// </summary>
    public static IResult ToHttpResult<TValue>(this Reading<TValue> reading) =>
        !reading.IsGranted ? Problem(reading.ToString(), StatusOf(reading.Refusal))
        : reading.Value is null ? NotFound()
        : TypedResults.Ok(reading.Value);

    /// <summary>Returns 204 if the proposal is committed or acknowledged, 410, 422 or 503 if it was refused, and 500 if
    /// its outcome is unknown.</summary>
    public static IResult ToHttpResult(this Receipt receipt) => receipt.Outcome switch
    {
        Outcome.Committed or Outcome.Acknowledged => TypedResults.NoContent(),
        Outcome.Refused => Problem(receipt.Refusal.ToString(), StatusOf(receipt.Refusal)),
        _ => Problem($"{receipt}. A retry could apply it twice.", Status500InternalServerError),
    };

    /// <summary>Returns 200 with <see cref="DocumentReceipt.Result"/>, 424 if the change is applied here but lacks its
    /// copies, 409 if the document's state forbids it, 410 if the document is deleted, 422 if the change itself is
    /// wrong, 503 for any other refusal, and 500 if it may or may not be applied.</summary>
    public static IResult ToHttpResult(this DocumentReceipt receipt) => receipt.Outcome switch
    {
        Outcome.Committed or Outcome.Acknowledged => TypedResults.Ok(receipt.Result),
        Outcome.Refused => Problem(receipt.Refusal.ToString(), StatusOf(receipt.Refusal)),

        // Clients take any 2xx for a success, and their retry handlers repeat 408, 429 and 5xx.
        _ when receipt.HasResult => Problem(
            "The change is applied on this replica, but too few others have confirmed it. It keeps replicating. "
                + "Do not repeat it.",
            Status424FailedDependency),
        _ => Problem($"{receipt}. A retry could apply it twice.", Status500InternalServerError),
    };

    /// <summary>Streams a live query or a feed as server-sent events. Unlike <c>TypedResults.ServerSentEvents</c>, it
    /// sends the headers at once, and a comment after every 15 seconds of silence. The sequence is cancelled when the
    /// caller disconnects.</summary>
    public static IResult ToServerSentEvents<T>(this IAsyncEnumerable<T> values)
    {
        ArgumentNullException.ThrowIfNull(values);
        return new EventStreamResult<T>(values);
    }

    private static ProblemResult Problem(string? detail, int status) => new(status, detail);

    private static ProblemResult Problem(Rejection rejection) =>
        rejection.Declared is { } declared ? new(declared.Status, rejection.Message, declared.ProblemType)
        : rejection.IsExpected ? new(Status409Conflict, rejection.Message)
        : new(Status500InternalServerError, "The command failed, and had no effect. The server's log has the cause.");

    private static ProblemResult NotFound() => new(Status404NotFound, "The query found nothing.");

    private static int StatusOf(Refusal refusal) => refusal.Code switch
    {
        RefusalCode.SessionExpired or RefusalCode.SequenceTooOld or RefusalCode.DocumentDeleted => Status410Gone,
        RefusalCode.ConditionFailed or RefusalCode.TooFewRights or RefusalCode.CounterOutOfRange
            or RefusalCode.RefusedByType or RefusalCode.ItemNotFound
            or RefusalCode.MoveIntoItself => Status409Conflict,
        RefusalCode.OperationMalformed or RefusalCode.OperationUnknown or RefusalCode.NeedsOrder
            or RefusalCode.ChangeTooLarge or RefusalCode.TokenOfAnotherDocument or RefusalCode.TooFewMembers
            or RefusalCode.DeltaInvalid or RefusalCode.DeltaForeign
            or RefusalCode.DeltaTooLarge => Status422UnprocessableEntity,
        RefusalCode.RepeatDiffers or RefusalCode.EntryTooLarge or RefusalCode.NotSerializable
            or RefusalCode.InvalidCommand or RefusalCode.LeaseOff or RefusalCode.NoHistory
            or RefusalCode.NotSupportedByProtocol => Status422UnprocessableEntity,
        _ => Status503ServiceUnavailable,
    };
}
