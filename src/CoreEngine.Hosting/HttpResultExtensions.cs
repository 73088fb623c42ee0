using System;
using System.Collections.Generic;
using System.Linq;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Threading.Tasks;
using CoreEngine.Model;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Mvc;
using Microsoft.Extensions.DependencyInjection;
using static Microsoft.AspNetCore.Http.StatusCodes;

namespace CoreEngine.Hosting;

// Turns the engine's results into HTTP responses. Status 503 always means that a retry is safe.
// Replies and values are written with the application's HTTP JSON options. Problems go through its
// IProblemDetailsService, if it has one. A rejection is a JSON string, unless the request prefers
// application/problem+json.
public static partial class CoreEngineExtensions
{
    private const string ProblemType = "application/problem+json";

    /// <summary>ASP.NET Core's default options. A trimmed application may lack the contracts of errors.</summary>
    private static readonly ErrorJson Errors =
        new(new(JsonSerializerDefaults.Web) { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping });

    /// <summary>Returns 200 with the reply, 202 if the command was applied but its reply lost, 409 with the state
    /// machine's rejection, 410 if an earlier attempt's outcome is forgotten, 422 if the request itself is wrong, or
    /// 503. An unknown outcome is 503 with an idempotency key, and 500 without. A method that returns nothing gives
    /// 204 in place of 200.</summary>
    public static IResult ToHttpResult<TReply>(this CommandResult<TReply> result) => result.Status switch
    {
        CommandStatus.Applied when typeof(TReply) == typeof(ValueTuple) => TypedResults.NoContent(),
        CommandStatus.Applied => TypedResults.Ok(result.Reply),

        // The evicted reply may have been a rejection.
        CommandStatus.ReplyLost when result.Receipt is { IsReplyEvicted: true, IsReplyTooLarge: false } =>
            Problem(result.Error, Status410Gone),
        CommandStatus.ReplyLost => TypedResults.StatusCode(Status202Accepted),
        CommandStatus.Rejected => new ErrorResult(
            result.Error!,
            Status409Conflict,
            TypedResults.Json(result.Error, Errors.String, statusCode: Status409Conflict)),
        CommandStatus.Refused => Problem(result.Error, StatusOf(result.Receipt.Refusal)),
        _ when result.HasKey => Problem(result.Error, Status503ServiceUnavailable),
        _ => Problem($"{result.Error} A retry could apply it twice.", Status500InternalServerError),
    };

    /// <summary>Returns 200 with the value, 404 if the value is null, 422 if the group cannot serve such a read, or
    /// 503.</summary>
    public static IResult ToHttpResult<TValue>(this QueryResult<TValue> result)
    {
        if (!result.IsGranted)
        {
            return Problem(result.Point.Refusal.ToString(), StatusOf(result.Point.Refusal));
        }

        return result.Value is null ? TypedResults.NotFound() : TypedResults.Ok(result.Value);
    }

    /// <summary>Returns 200 with the value, 404 if the value is null, 422 if the read itself is wrong, or 503.
    /// </summary>
    public static IResult ToHttpResult<TValue>(this Reading<TValue> reading) =>
        !reading.IsGranted ? Problem(reading.ToString(), StatusOf(reading.Refusal))
        : reading.Value is null ? TypedResults.NotFound()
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

    /// <summary>Plain text, unless the request asks for problem details.</summary>
    internal static IResult TextError(string detail, int status) =>
        new ErrorResult(detail, status, TypedResults.Text(detail, statusCode: status));

    private static ProblemResult Problem(string? detail, int status) =>
        new(TypedResults.Problem(detail, statusCode: status).ProblemDetails);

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

    /// <summary>Programs rely on the body that a release has sent, so only a request can ask for the common form.
    /// </summary>
    private sealed class ErrorResult(string detail, int status, IResult usual)
        : IResult, IStatusCodeHttpResult, IContentTypeHttpResult, IValueHttpResult, IValueHttpResult<string>
    {
        public int? StatusCode => status;

        public string? ContentType => (usual as IContentTypeHttpResult)?.ContentType;

        public string Value => detail;

        object IValueHttpResult.Value => detail;

        public Task ExecuteAsync(HttpContext httpContext)
        {
            // Of types with equal quality, the first counts. Existing callers often list this one as a second choice.
            var preferred = httpContext.Request.GetTypedHeaders().Accept.MaxBy(static it => it.Quality ?? 1);
            bool wantsProblem = preferred is { Quality: not 0 }
                && preferred.MediaType.Equals(ProblemType, StringComparison.OrdinalIgnoreCase);
            httpContext.Response.Headers.Append("Vary", "Accept");
            return (wantsProblem ? Problem(detail, status) : usual).ExecuteAsync(httpContext);
        }
    }

    /// <summary>Unlike the framework's result, this also works in a trimmed application without that service.</summary>
    private sealed class ProblemResult(ProblemDetails problem) : IResult, IStatusCodeHttpResult, IValueHttpResult
    {
        public int? StatusCode => problem.Status;

        public object Value => problem;

        public async Task ExecuteAsync(HttpContext httpContext)
        {
            httpContext.Response.StatusCode = problem.Status!.Value;
            var context = new ProblemDetailsContext { HttpContext = httpContext, ProblemDetails = problem };
            if (httpContext.RequestServices.GetService<IProblemDetailsService>() is { } service
                && await service.TryWriteAsync(context).ConfigureAwait(false))
            {
                return;
            }

            await TypedResults.Json(problem, Errors.ProblemDetails, ProblemType, problem.Status)
                .ExecuteAsync(httpContext).ConfigureAwait(false);
        }
    }

    [JsonSerializable(typeof(ProblemDetails))]
    private sealed partial class ErrorJson : JsonSerializerContext;
}
